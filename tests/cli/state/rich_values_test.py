"""Decimal amounts in counters, and objects in sets and lists."""

import random
from decimal import Decimal

import program


class RichValues(program.Case):
    def test_amounts_add_up_exactly_and_survive_a_restart(self) -> None:
        coordinator = self.serve()
        ada = self.attached_agent("ada")
        draw = random.Random(3)
        amounts = [Decimal(draw.randrange(10**9)).scaleb(-draw.randrange(19)) for _ in range(50)]
        kinds = ("counter", "grow-counter", "resettable-counter", "bounded-counter")
        for kind in kinds:
            ada.send(*({"op": "incr", "key": kind, "amount": f"{amount:f}", "type": kind}
                       for amount in amounts))
        ada.ask(id=1, op="incr", key="bill", field="model", amount=0.03)
        coordinator.end()
        self.serve()
        for kind in kinds:
            self.assertEqual(Decimal(self.out("state", "get", kind)), sum(amounts))
            self.assertEqual(Decimal(self.json("state", "get", kind)["decimal"]), sum(amounts))
        self.assertEqual(self.out("state", "get", "bill"), "model\t0.03\n")
        self.out("state", "incr", "bill", "-.03", "--field", "model")
        self.assertEqual(self.out("state", "get", "bill"), "model\t0\n")
        self.assertIn("18", self.expect(2, "state", "incr", "counter", "1e-19").stderr)

    def test_a_budget_is_never_overdrawn(self) -> None:
        self.serve("--memory")
        ada = self.attached_agent("ada")
        self.out("state", "incr", "budget", "0.1", "--type", "bounded-counter")
        self.assertTrue(ada.ask(id=1, op="reserve", key="budget", amount=0.03)["ok"])
        self.expect(1, "state", "incr", "budget", "-0.071")
        self.out("state", "incr", "budget", "-0.07")
        budget = self.json("state", "get", "budget")
        self.assertEqual((budget["free"], budget["reserved"]), (0, {"ada": 0.03}))

    def test_a_round_adds_decimal_offers(self) -> None:
        self.serve("--memory", config='[[policy]]\nprefix = "cost"\ntype = "counter"\n')
        for name, share in (("ada", 0.1), ("bob", 0.2)):
            self.attached_agent(name).ask(id=1, op="offer", key="cost", value=share)
        for _ in range(2):
            self.out("sync", "cost")
            self.assertEqual(self.out("state", "get", "cost"), "0.3\n")

    def test_objects_stay_objects_through_export_and_revert(self) -> None:
        self.serve()
        long = '{"text":"%s"}' % ("x" * 5_000)
        self.out("state", "append", "chat", '{"b":1,"a":[true]}', long, "--objects")
        self.out("state", "append", "chat", '{"a":1}', "--list")
        self.out("state", "add", "seen", '{"b":1,"a":2}', '{"a":2, "b":1}', "--objects")
        self.out("state", "incr", "cost", "0.03")
        expected = {"chat": [{"a": [True], "b": 1}, {"text": "x" * 5_000}, '{"a":1}'],
                    "seen": [{"a": 2, "b": 1}], "cost": 0.03}
        self.out("state", "import", "-", "--swarm", "copy", input=self.out("state", "export"))
        before = self.json("status")["swarms"]
        revision = next(one["revision"] for one in before if one["swarm"] == "default")
        self.out("state", "remove", "seen", '{"a":2,"b":1}', "--objects")
        self.out("state", "incr", "cost", "1.5")
        self.out("revert", "--by", "~client", "--since", str(revision))
        for swarm in ("default", "copy"):
            records = self.json("state", "ls", "--swarm", swarm)["records"]
            self.assertEqual({one["key"]: one["value"] for one in records}, expected)
        self.assertIn("not a JSON object",
                      self.expect(2, "state", "add", "seen", "red", "--objects").stderr)


if __name__ == "__main__":
    program.main()
