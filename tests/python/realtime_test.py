"""Step functions, interpolation and rewind in Python."""

import asyncio
import pathlib
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import waggle
from program import LONG_HEARTBEAT, PATIENCE, Case, main

EXAMPLE = pathlib.Path(__file__).resolve().parents[2] / "examples/python_arena.py"


def add(move, scene):
    scene.put(move.key, scene.get(move.key, 0) + move.value)


def rules(step=add, **options):
    return waggle.Simulation(step, max_input_age=60, **options)


def simulation_threads():
    return [one for one in threading.enumerate() if one.name.startswith("waggle-simulation")]


class RealtimeTest(Case):
    def hive(self, step=add, **options):
        return self.enterContext(
            waggle.SwarmCoordinator(simulations={"game": rules(step, **options)}))

    def join(self, name, coordinator, **options):
        return self.enterContext(waggle.Agent(name, coordinator, timeout=PATIENCE, **options))

    def shown(self, agent, part="predicted"):
        return agent.realtime_view("game")[part].get("n", {}).get("value")

    def python(self, *arguments):
        done = subprocess.run([sys.executable, *arguments], text=True, capture_output=True,
                              timeout=PATIENCE)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout

    def test_the_example_runs(self):
        self.assertEqual(self.python(EXAMPLE),
                         "predicted: {'x': 30}\nrefused: too fast\nshot: hit\n")

    def test_inputs_are_predicted_without_an_answer_and_run_at_the_claim_holder(self):
        server = self.serve(heartbeat=LONG_HEARTBEAT)
        host, ada = self.join("host", self.endpoint), self.join("ada", self.endpoint)
        host.claim("realtime/game/*", ttl=600)
        host.realtime_join("game", rules(lambda move, scene: scene.put("n", move.value * 100)))
        ada.realtime_join("game", rules())
        server.signal(signal.SIGSTOP)
        answers = [ada.nowait.realtime_input("game", "n", amount) for amount in (1, 2)]
        self.assertEqual(self.shown(ada), 3)
        server.signal(signal.SIGCONT)
        answer = answers[1].result(PATIENCE)
        self.assertEqual((answer.value, answer.compensation["predicted"]), (200, {"value": 3}))
        self.until(lambda: self.shown(ada) == 200, "the prediction is corrected")

    def test_an_embedded_step_function_obeys_the_schema(self):
        hive = self.enterContext(waggle.SwarmCoordinator(
            simulations={"game": rules()}, schemas={"realtime/game/": {"maximum": 10}}))
        ada = self.join("ada", hive)
        ada.realtime_input("game", "n", 6)
        with self.assertRaisesRegex(waggle.Rejected, "'realtime/game/n'.*at most 10"):
            ada.realtime_input("game", "n", 6)
        self.assertEqual(ada.realtime_input("game", "n", 4)["value"], 10)

    def test_an_agents_step_function_obeys_the_policy_of_every_key_that_it_writes(self):
        def spread(move, scene):
            for key, value in move.value.items():
                scene.put(key, value)

        settings = {"score": "schema = '{\"maximum\": 10}'", "sealed": "sealed = true",
                    "signed": "signed = true", "voted": 'vote = "simple"'}
        self.serve("--memory", config="".join(
            f'[[policy]]\nprefix = "realtime/game/{key}"\n{setting}\n'
            for key, setting in settings.items()))
        referee, ada = (self.join(name, self.endpoint) for name in ("referee", "ada"))
        referee.claim("realtime/game/*")
        referee.realtime_join("game", rules(spread))
        for key in settings:
            with self.assertRaisesRegex((waggle.Rejected, waggle.Denied), f"realtime/game/{key}"):
                ada.realtime_input("game", "n", {"free": 1, key: 11})
        ada.realtime_input("game", "n", {"score": 10})
        stored = ada.realtime_snapshot("game")["entities"]
        self.assertEqual({one["key"]: one["value"] for one in stored}, {"score": 10})

    def test_a_scene_holds_json_and_bytes_and_ends_with_its_step(self):
        scenes = []

        def step(move, scene):
            scenes.append(scene)
            scene.put("gone", 1)
            scene.put(move.key, move.value)
            scene.remove("gone")
            scene.reply([move.agent, move.tick > 0, scene.keys(), scene.get("gone", "default"),
                         repr(scene.get(move.key)), scene.rewound("never")])

        ada = self.join("ada", self.hive(step))
        for value in b"\xff", b"NaN", {"a": [1.5, None]}, "é":
            self.assertEqual(ada.realtime_input("game", "k", value).output["value"],
                             ["ada", True, ["k"], "default", repr(value), None])
        self.assertRaisesRegex(waggle.Rejected, "only until", scenes[0].get, "k")

    def test_a_binary_simulation_reads_bytes_that_are_valid_json(self):
        def append(move, scene):
            scene.put("k", scene.get("k", b"") + move.value)

        ada = self.join("ada", self.hive(append, binary=True))
        ada.realtime_join("game", rules(append, binary=True))
        ada.realtime_input("game", "k", b"1")
        self.assertEqual(ada.realtime_input("game", "k", b"2 ").base64, "MTIg")

    def test_bytes_that_will_be_read_as_json_are_a_warning(self):
        ada = self.join("ada", self.hive(lambda move, scene: move.value or scene.put("k", b"7")))
        for value in b"7", 0:
            waggle.values._warn_once.cache_clear()
            with self.assertNoLogs("waggle", "WARNING"):
                ada.realtime_input("game", "k", b"NaN")
            with self.assertLogs("waggle", "WARNING"):
                ada.realtime_input("game", "k", value)

    def test_an_exception_refuses_only_its_input_and_is_logged_once(self):
        def step(move, scene):
            scene.put("n", move.value)
            if move.value == "deny":
                raise waggle.Denied("not yours: n")
            if move.value == "exit":
                sys.exit()
            if move.value == "wait":
                ada.status()
            if move.value == "number":
                scene.get(7)
            if move.value == "syntax":
                compile("1 +", "rule", "eval")
            scene.put("inverse", 1 / move.value)

        ada = self.join("ada", self.hive(step))
        ada.realtime_input("game", "n", 2)
        with self.assertLogs("waggle", "ERROR") as logs:
            for value, error, text in [(0, waggle.Rejected, "ZeroDivisionError")] * 2 + [
                    ("deny", waggle.Denied, "^not yours: n$"),
                    ("exit", waggle.Rejected, "SystemExit"),
                    ("number", waggle.Rejected, "a key must be a string, not int$"),
                    ("syntax", waggle.Rejected, "raised SyntaxError"),
                    ("wait", waggle.Rejected, "cannot wait")]:
                self.assertRaisesRegex(error, text, ada.realtime_input, "game", "n", value)
        self.assertEqual(len(logs.records), 4)
        self.assertEqual([one["value"] for one in ada.realtime_snapshot("game").entities], [0.5, 2])

    def test_a_stuck_step_is_refused_and_the_coordinator_goes_on(self):
        release = threading.Event()

        def step(move, scene):
            release.wait(PATIENCE)
            add(move, scene)

        def applied():
            return ada.nowait.realtime_input("game", "n", 5).exception(PATIENCE) is None

        ada = self.join("ada", self.hive(step))
        for text in "did not return", "still not returned":
            self.assertRaisesRegex(waggle.Unavailable, text, ada.realtime_input, "game", "n", 1)
        ada.put("alive", True)
        release.set()
        self.until(applied, "inputs apply again")
        self.assertEqual(ada.realtime_snapshot("game").entities[0]["value"], 5)

    def test_views_and_rewinds_use_the_interpolation_function(self):
        def step(move, scene):
            return add(move, scene) if move.value else scene.reply(scene.rewound("n"))

        def blended():
            ada.realtime_input("game", "n", 1)
            view = ada.realtime_view("game")
            seen = view.interpolated.get("n", {}).get("value")
            if not isinstance(seen, list):
                return False
            self.assertTrue(seen[0] < seen[1] and 0 < seen[2] < 1, seen)
            answer = ada.realtime_input("game", "n", 0, view_tick=view.view_tick)
            return answer.output["value"] == seen

        def interpolate(old, new, fraction):
            return [old, new, fraction]

        ada = self.join("ada", self.hive(step, interpolate=interpolate))
        ada.realtime_join("game", rules(step, interpolate=interpolate))
        self.until(blended, "the authority rewinds to a blend that the player saw")

    def test_a_failing_interpolation_holds_the_earlier_state(self):
        ada = self.join("ada", self.hive())
        ada.realtime_join("game", rules(interpolate=lambda old, new, fraction: 1 / 0))

        def failed():
            ada.realtime_input("game", "n", 1)
            self.assertIsInstance(self.shown(ada, "interpolated"), int | None)
            return logs.records

        with self.assertLogs("waggle", "ERROR") as logs:
            self.until(failed, "a view needs a blend")
        self.assertIn("interpolate function of 'game'", logs.output[0])

    def test_calls_that_wait_for_the_agents_thread_do_not_starve_its_steps(self):
        ada = self.join("ada", self.enterContext(waggle.SwarmCoordinator()), subscribe=["k"])
        ada.claim("realtime/game/*", ttl=600)
        ada.realtime_join("game", rules())
        with ThreadPoolExecutor() as pool:
            playing = pool.submit(lambda: [ada.realtime_input("game", "n", 1) for _ in range(50)])
            while not playing.done():
                ada.changes("k").close()
        self.assertEqual(playing.result()[-1].value, 50)

    def test_a_join_does_not_overtake_earlier_calls(self):
        async def play(coordinator):
            async with waggle.AsyncAgent("ada", coordinator, timeout=PATIENCE) as ada:
                for _ in range(3_000):  # more than start at once
                    ada.nowait.incr("n")
                left = ada.nowait.realtime_unwatch("game")
                await ada.realtime_join("game", rules())
                await asyncio.wait([asyncio.wrap_future(left)])
                self.assertIsInstance(left.exception(), waggle.NotFound)
                self.assertTrue((await ada.realtime_view("game")).connected)

        asyncio.run(play(self.hive()))

    def test_an_async_agent_predicts_and_is_the_authority(self):
        async def play(coordinator):
            async with waggle.AsyncAgent("ada", coordinator, timeout=PATIENCE) as ada:
                await ada.claim("realtime/game/*", ttl=600)
                await ada.realtime_join("game", rules(), rate=30)
                return await asyncio.gather(*(ada.realtime_input("game", "n", 2) for _ in range(5)))

        answers = asyncio.run(play(self.enterContext(waggle.SwarmCoordinator())))
        self.assertEqual([(one.value, one.compensation["corrected"]) for one in answers],
                         [(total, False) for total in (2, 4, 6, 8, 10)])

    def test_the_thread_of_a_simulation_ends_with_its_use(self):
        with self.hive() as hive, self.join("ada", hive) as ada:
            self.assertRaises(waggle.Rejected, ada.realtime_join, "a/b", rules())
            self.assertRaises(waggle.Rejected, ada.realtime_join, "game", rules(), rate=61)
            for category in "game", "game", "left":
                ada.realtime_join(category, rules())
            ada.realtime_unwatch("left")
            self.until(lambda: len(simulation_threads()) == 2, "one for each core is left")
        self.until(lambda: not simulation_threads(), "closing ends them")

    def test_the_interpreter_forks_and_exits_in_the_middle_of_play(self):
        self.assertEqual(self.python("-W", "ignore", "-c", """if True:
            import os, sys, threading, waggle
            playing = threading.Event()

            def step(move, scene):
                scene.put("n", scene.get("n", 0) + 1)
                playing.set()

            def play():
                while True:
                    ada.realtime_input("game", "n", 1)

            rules = waggle.Simulation(step)
            ada = waggle.Agent("ada", waggle.SwarmCoordinator(simulations={"game": rules}))
            ada.realtime_join("game", rules)
            threading.excepthook = lambda failure: None
            threading.Thread(target=play, daemon=True).start()
            playing.wait()
            if os.fork() == 0:
                sys.exit()
            print(os.wait()[1])
            """), "0\n")

    def test_invalid_simulations_are_refused(self):
        async def waits(move, scene):
            await asyncio.sleep(0)

        def yields(move, scene):
            yield

        for text, options in [("async", {"step": waits}), ("generator", {"step": yields}),
                              ("a function", {"interpolate": 1}),
                              ("max_rewind", {"max_rewind": 2}), ("max_rewind", {"max_rewind": -1}),
                              ("max_input_age", {"max_input_age": None})]:
            self.assertRaisesRegex(waggle.Rejected, text, waggle.Simulation, **options)
        self.assertRaisesRegex(waggle.Rejected, "step function", waggle.SwarmCoordinator,
                               simulations={"game": waggle.Simulation()})
        misnamed = waggle.SwarmCoordinator(simulations={"a/b": rules()})
        self.assertRaisesRegex(waggle.Rejected, "category", self.join, "ada", misnamed)
        join = self.join("ada", self.hive()).realtime_join
        for wrong in add, None:
            self.assertRaisesRegex(waggle.Rejected, "waggle.Simulation", join, "game", wrong)


if __name__ == "__main__":
    main()
