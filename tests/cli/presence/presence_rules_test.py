"""Context rules, timetables and propagation, for every way to ask."""

import datetime
import json
import time

import program
from presence_case import AREA, PresenceCase

ROLES = '[[role]]\nname = "medic"\nagents = ["bob"]\n'
PAST = {"until": "2001-01-01T00:00:00Z"}
FUTURE = {"from": "2999-01-01T01:00:00+01:00"}


def deny(**conditions):
    return {"rules": [{"effect": "deny", **conditions}]}


def in_millis(millis):
    return int(time.time() * 1000) + millis


class ContextRules(PresenceCase):
    def test_role_status_zone_and_time_decide_who_sees_an_entity(self):
        ada, bob, eve = self.swarm("ada", "bob", "eve", config=ROLES)
        self.watch(eve, **AREA)
        self.put(ada, "a", 1, 0, privacy={"rules": [{"effect": "allow", "roles": ["medic"]}]})
        self.put(ada, "b", 2, 0, privacy=deny(statuses=["away"]))
        self.put(ada, "c", 3, 0, privacy=deny(zone={"at": [5, 0], "radius": 1}))
        self.put(ada, "d", 4, 0, privacy=deny(during=[PAST, FUTURE]))
        self.put(ada, "e", 5, 0, privacy=deny(during={"from": PAST["until"]}))
        self.assertEqual(["".join(self.names(x)) for x in (ada, bob, eve)],
                         ["abcde", "abcd", "bcd"])
        self.put(ada, "b", status="away")
        self.put(ada, "c", 4, 0)
        self.assertEqual(self.history(eve), ["enter b", "enter c", "enter d", "leave b", "leave c"])

    def test_no_way_to_ask_tells_a_hidden_entity_from_an_absent_one(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(ada, "a", 1, 1, trail="1h", privacy=deny(statuses=["away"]))
        self.put(ada, "a", status="away")
        for op, field in ("presence_trail", "entity"), ("presence_near", "around"):
            hidden, absent = (self.ask(bob, op, **{field: name}) for name in "az")
            self.assertEqual((hidden["code"], hidden["text"].replace("'a'", "'z'")),
                             ("not_found", absent["text"]))
        self.assertEqual(self.near(bob, past=True), [])
        spaces = bob.ask(id="spaces", op="presence_spaces")["result"]["spaces"]
        self.assertEqual(spaces, [])

    def test_a_watch_hears_when_a_window_opens(self):
        ada, bob = self.swarm("ada", "bob")
        self.watch(bob, **AREA)
        opens = in_millis(300)
        self.put(ada, "a", 1, 1, privacy=deny(during={"until": opens}))
        bob.wait_for("enter", entity="a")
        self.assertGreaterEqual(in_millis(0), opens)

    def test_rules_hold_after_a_restart_or_the_entity_is_lost(self):
        ada, eve = self.swarm("ada", "eve", config=ROLES)
        self.put(ada, "a", 1, 1, privacy={"rules": [{"effect": "allow", "roles": "medic"}]})
        self.put(ada, "b", 1, 1, privacy=deny(statuses="active"))
        self.restart_coordinator()  # without the role
        self.assertIn("no role 'medic'", ada.wait_for("entity_lost", entity="a")["text"])
        self.assertEqual(self.ask(ada, "presence_set", entity="a", at=[2, 2])["code"], "rejected")
        self.assertEqual((self.names(ada), self.names(eve)), (["b"], []))

    def test_invalid_settings_are_refused_with_the_cause(self):
        ada, = self.swarm("ada")
        for fields, cause in [
                ({"privacy": {"rules": [{"statuses": ["away"]}]}}, 'rule 1: the field "effect"'),
                ({"privacy": deny(role="medic")}, "roles"),
                ({"privacy": deny(roles=[], statuses="away")}, "roles"),
                ({"privacy": deny(during=[], statuses="away")}, "is empty"),
                ({"privacy": deny(zone={"lat": 1, "lon": 1, "radius": 5})}, "not WGS84"),
                ({"privacy": {"anonymizer": "street"}}, "embedded in C++"),
                ({"privacy": deny(statuses="away"), "durable": True}, "durable"),
                ({"timetable": [{"from": "2030-01-01T09:00:00"}]}, "no time zone"),
                ({"timetable": [FUTURE, {"every": "1h"}]}, "time window 2"),
                ({"timetable": [PAST]}, "already ended"),
                ({"privacy": deny(during={"until": int(time.time())})}, "looks like seconds"),
                ({"timetable": "daily"}, "expected a JSON object"),
                ({"broadcast_radius": 5, "max_propagation": 9}, "between 0 and 8")]:
            reply = self.ask(ada, "presence_set", entity=f"e{next(self.ids)}", at=[1, 1], **fields)
            self.assertEqual(reply.get("code"), "rejected", fields)
            self.assertIn(cause, reply["text"])
        self.assertEqual(self.near(ada), [])


class Timetables(PresenceCase):
    def test_a_recurring_entity_enters_and_leaves_again_and_again(self):
        ada, bob = self.swarm("ada", "bob")
        self.watch(bob, **AREA)
        self.put(ada, "bus", 1, 1, timetable={"every": "1s", "for": "500ms"})
        for event in "enter", "leave", "enter", "leave":
            self.assertEqual(bob.wait_for(event, entity="bus")["type"], "recurring")

    def test_an_update_after_the_end_of_the_timetable_is_refused(self):
        ada, = self.swarm("ada")
        self.put(ada, "fair", 1, 1, timetable={"until": in_millis(1000)}, power_mode="low_power")
        self.until(lambda: not self.near(ada), "it ends")
        reply = self.ask(ada, "presence_set", entity="fair", at=[2, 2])
        self.assertIn("already ended", reply["text"])
        self.put(ada, "fair", 2, 2, timetable=[])
        self.assertEqual(self.names(ada), ["fair"])

    def test_an_entity_becomes_durable_with_the_timetable_that_it_has(self):
        ada, = self.swarm("ada")
        now = datetime.datetime.now(datetime.timezone.utc)
        for name, hours_ago in ("open", 1), ("shut", 9):
            start = (now - datetime.timedelta(hours=hours_ago)).isoformat()
            self.put(ada, name, 1, 1, timetable={"from": start, "every": "1d", "for": "8h"})
            self.put(ada, name, type="recurring", durable=True)
            self.out("state", "get", "~presence/yard/" + name)
        ada.end()
        self.restart_coordinator()
        near = self.json("presence", "near", "--space", "yard")["entities"]
        self.assertEqual([one["entity"] for one in near], ["open"])

    def test_a_durable_entity_keeps_its_timetable_through_export_and_restart(self):
        self.swarm()
        today = datetime.datetime.now(datetime.timezone.utc)
        for name, hours_ago in ("open", 1), ("shut", 9):
            start = today - datetime.timedelta(hours=hours_ago)
            window = {"from": start.isoformat(), "every": "1d", "for": "8h"}
            self.out("presence", "set", name, "--space", "yard", "--at", "1,1", "--durable",
                     "--type", "recurring", "--timetable", json.dumps(window))
        self.out("state", "import", "--swarm", "copy", input=self.out("state", "export"))
        self.restart_coordinator()
        for swarm in "default", "copy":
            near = "presence", "near", "--space", "yard", "--swarm", swarm
            self.assertEqual([one["entity"] for one in self.json(*near)["entities"]], ["open"])
            self.out("presence", "set", "shut", "--space", "yard", "--swarm", swarm,
                     "--type", "static", "--timetable", "[]")
            self.assertEqual(len(self.json(*near)["entities"]), 2)


class Propagation(PresenceCase):
    def hops(self, agent):
        return {one["entity"]: one.get("hops") for one in self.near(agent, at=[0, 0])}

    def test_a_relay_that_access_rules_hide_does_not_relay(self):
        rules = self.directory / "access.toml"
        rules.write_text('[[rule]]\nagents = ["ada", "~client"]\nallow = ["read", "write"]\n'
                         '[[rule]]\nagents = ["bob"]\nkeys = ["~presence/yard/r*"]\n'
                         'allow = ["read"]\n')
        self.serve("--access-rules", rules)
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.put(ada, "secret", 8, 0, broadcast_radius=10)
        self.put(ada, "r1", 16, 0, broadcast_radius=10, max_propagation=1, trail="1h")
        self.put(ada, "r2", 24, 0, broadcast_radius=10, max_propagation=1)
        self.put(ada, "r3", 25, 0, broadcast_radius=10, max_propagation=2)
        self.put(ada, "secret", trail="1h")
        self.assertEqual((self.hops(ada), self.hops(bob)), ({"secret": None, "r1": 1, "r3": 2}, {}))
        self.assertEqual(self.ask(bob, "presence_trail", entity="secret")["code"], "not_found")
        self.assertNotIn("secret", self.names(bob, past=True))
        self.assertRegex(self.out("presence", "near", "--space", "yard", "--at", "0,0"),
                         r"HOPS\n(.*\n){2}r3 .* 2\n")


if __name__ == "__main__":
    program.main()
