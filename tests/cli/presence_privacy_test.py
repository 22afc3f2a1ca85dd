"""Privacy holds where presence meets restarts, expiry and proposals."""

import program
from presence_case import PresenceCase


class HiddenAttributes(PresenceCase):
    def test_hidden_takes_globs(self):
        ada, bob = self.swarm("ada", "bob")
        attributes = {"pin": 7, "pin_hint": "x", "battery": 80}
        for hidden, shown in (["*"], {}), (["pin*"], {"battery": 80}):
            self.put(ada, "a", 1, 1, attributes=attributes, privacy={"hidden": hidden})
            self.assertEqual(self.near(bob)[0]["attributes"], shown)
            self.assertEqual(self.names(bob, attributes={"pin": 7}), [])
            self.assertEqual(self.near(ada)[0]["attributes"], attributes)


if __name__ == "__main__":
    program.main()
