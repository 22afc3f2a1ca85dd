"""Queued work applies once after a restart, or is kept until the application dismisses it."""

import json
import shutil

import program
from offline_work_test import Device, put


class QueuedPatches(Device):
    def setUp(self):
        super().setUp()
        self.serve()
        self.out("state", "patch", "job", '{"note":"","owner":"ada"}')
        self.online("tablet")
        self.offline("tablet", [{"op": "patch", "key": "job", "patch": {"done": True}},
                                {"op": "patch", "key": "job", "patch": {"note": "replaced"}}])

    def test_they_apply_to_the_new_value(self):
        bob = self.attached_agent("bob")
        bob.ask(op="patch", key="job", patch={"owner": "bob"})
        self.assertEqual([one["code"] for one in self.online("tablet")], ["committed"] * 2)
        self.assertEqual(self.value("job"), {"done": True, "note": "replaced", "owner": "bob"})
        bob.ask(op="delta")
        self.assertNotIn("overruled", [event["event"] for event in bob.events])

    def test_the_writer_of_a_replaced_field_is_told(self):
        self.online("tablet")
        bob = self.attached_agent("bob")
        bob.ask(op="patch", key="job", patch={"note": "leaking"})
        self.offline("tablet", [{"op": "patch", "key": "job", "patch": {"note": "sealed"}}])
        self.online("tablet")
        self.assertEqual(bob.wait_for("overruled", again=True)["rule"], "lww")

    def test_they_do_not_revive_a_deleted_document(self):
        self.out("state", "rm", "job")
        outcomes = self.online("tablet")
        self.assertEqual([one["conflict"] for one in outcomes], ["delete_update"] * 2)
        self.assertEqual(outcomes[1]["returned"]["value"], {"note": "replaced"})
        self.assertEqual(self.out("state", "ls"), "")


class KeptRefusals(Device):
    def setUp(self):
        super().setUp()
        self.serve()
        self.online("ada")

    def run_strictly(self, *operations):
        return self.waggle("agent", "run", "--id", "ada", "--data", "ada", "--strict",
                           input="".join(json.dumps(one) + "\n" for one in operations))

    def test_a_refusal_stays_until_it_is_dismissed(self):
        self.offline("ada", [put("plan", "mine", if_absent=True), put("other", 1)])
        self.out("state", "put", "plan", "theirs")
        for _ in range(2):
            done = self.run_strictly()
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("1 refused write kept", done.stderr)
        ada = self.attached_agent("ada", "--data", "ada")
        [write] = ada.ask(op="refused_list")["writes"]
        self.assertEqual((write["operations"], write["conflict"], write["returned"]["value"]),
                         ([{"op": "put", "key": "plan"}], "version_mismatch", "mine"))
        self.assertEqual(ada.ask(op="refused_dismiss", number=write["number"])["writes"], [write])
        self.assertEqual(ada.ask(op="refused_dismiss", number=write["number"])["code"], "not_found")
        ada.close_input()
        ada.wait()
        self.assertEqual(self.run_strictly().returncode, 0)
        self.offline("ada", [put("plan", "again", if_absent=True)])
        self.online("ada")
        [later] = self.attached_agent("ada", "--data", "ada").ask(op="refused_list")["writes"]
        self.assertGreater(later["number"], write["number"])

    def test_a_refusal_that_its_caller_got_is_kept_only_on_request(self):
        ada = self.attached_agent("ada", "--data", "ada")
        refused = ada.ask(**put("plan", "mine", if_version=7))
        self.assertEqual(ada.ask(op="refused_list")["writes"], [])
        ada.ask(op="refused_keep", incarnation=refused["incarnation"], seq=refused["seq"])
        [write] = ada.ask(op="refused_list")["writes"]
        self.assertEqual(write["returned"]["value"], "mine")

    def test_an_operation_on_deleted_json_creates_no_other_type(self):
        self.out("state", "put", "n", "5")
        self.online("ada")
        self.offline("ada", [{"op": "incr", "key": "n"}])
        self.out("state", "rm", "n")
        self.assertEqual([one["conflict"] for one in self.online("ada")], ["delete_update"])

    def test_an_older_copy_does_not_call_a_refused_write_applied(self):
        self.offline("ada", [put("plan", "mine", if_version=7)])
        shutil.copytree(self.directory / "ada", self.directory / "backup")
        self.online("ada")
        shutil.rmtree(self.directory / "ada")
        shutil.copytree(self.directory / "backup", self.directory / "ada")
        self.assertEqual([one["code"] for one in self.online("ada")], ["unknown"])

    def test_an_older_copy_of_the_directory_applies_nothing_twice(self):
        self.offline("ada", [{"op": "incr", "key": "paid", "amount": 100}])
        shutil.copytree(self.directory / "ada", self.directory / "backup")
        for later_runs, code in ((1, "duplicate"), (9, "unknown")):
            for run in range(later_runs):
                self.online("ada", [put("runs", run)])
            shutil.rmtree(self.directory / "ada")
            shutil.copytree(self.directory / "backup", self.directory / "ada")
            self.assertEqual([one["code"] for one in self.online("ada")], [code])
            self.assertEqual(self.value("paid"), 100)


if __name__ == "__main__":
    program.main()
