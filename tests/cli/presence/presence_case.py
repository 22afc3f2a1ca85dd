"""What the presence tests share."""

import itertools

import program

AREA = {"at": [0, 0], "radius": 10}


class PresenceCase(program.Case):
    ids = itertools.count()

    def swarm(self, *names, config=""):
        self.coordinator = self.serve(config=config)
        return [self.attached_agent(name) for name in names]

    def restart_coordinator(self):
        self.coordinator.end()
        self.coordinator = self.serve(listen=self.endpoint)

    def ask(self, agent, op, **fields):
        """Runs an operation on the space "yard" unless another is given."""
        return agent.ask(id=next(self.ids), op=op, **{"space": "yard", **fields})

    def succeed(self, agent, op, **fields):
        reply = self.ask(agent, op, **fields)
        self.assertTrue(reply["event"] != "error" and reply.get("ok", True), reply)
        return reply

    def put(self, agent, entity, *position, **fields):
        if position:
            fields["position"] = position
        return self.succeed(agent, "presence_set", entity=entity, **fields)

    def near(self, agent, **fields):
        return self.succeed(agent, "presence_near", **fields)["entities"]

    def names(self, agent, **fields):
        return [entity["entity"] for entity in self.near(agent, **fields)]

    def watch(self, agent, **fields):
        name = self.succeed(agent, "presence_watch", **fields)["watch"]
        agent.wait_for("watch_ready", watch=name)

    def history(self, agent):
        """All watch events so far. The reply to a query comes after those that are due."""
        self.near(agent)
        return [f"{event['event']} {event['entity']}" for event in agent.events
                if event["event"] in ("enter", "move", "leave")]
