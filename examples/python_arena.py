"""A runner and a hunter play with prediction, interpolation and lag compensation.

It needs the waggle-swarm package, and no server.
"""

import time

import waggle


def step(move: waggle.Input, scene: waggle.Scene) -> None:
    """Runs at each player, to predict, and at the authority, to decide."""
    if "run" in move.value:
        if abs(move.value["run"]) > 10:
            raise waggle.Rejected("too fast")
        scene.put(move.agent, {"x": scene.get(move.agent, {"x": 0})["x"] + move.value["run"]})
    else:
        target = scene.rewound(move.value["shoot"])  # where the shooter saw it
        scene.reply("hit" if target and abs(target["x"] - move.value["at"]) < 1 else "miss")


def main() -> None:
    rules = waggle.Simulation(step, interpolation_delay=0.1)
    with (waggle.SwarmCoordinator(simulations={"arena": rules}) as coordinator,
          waggle.Agent("runner", coordinator) as runner,
          waggle.Agent("hunter", coordinator) as hunter):
        runner.realtime_join("arena", rules)
        hunter.realtime_join("arena", rules)

        for _ in range(3):
            runner.nowait.realtime_input("arena", "runner", {"run": 10})
        print("predicted:", runner.realtime_view("arena").predicted["runner"]["value"])
        try:
            runner.realtime_input("arena", "runner", {"run": 99})
        except waggle.Rejected as refusal:
            print("refused:", refusal)

        # The hunter draws the runner slightly in the past, and shoots at what it draws.
        while (view := hunter.realtime_view("arena")).interpolated != {
                "runner": {"value": {"x": 30}}}:
            time.sleep(1 / 60)
        shot = hunter.realtime_input("arena", "hunter", {"shoot": "runner", "at": 30},
                                     view_tick=view.view_tick)
        print("shot:", shot["output"]["value"])


if __name__ == "__main__":
    main()
