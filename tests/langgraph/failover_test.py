"""The Python saver on a cluster whose owner fails."""

from concurrent.futures import ThreadPoolExecutor

import waggle
from failover_case import FailoverCase
from program import PATIENCE, main
from saver_test import CONFIG, noise, one_step, put
from waggle.langgraph import WaggleSaver


class FailoverTest(FailoverCase):
    def opened(self):
        return self.enterContext(WaggleSaver(self.endpoint, timeout=PATIENCE))

    def test_a_run_keeps_its_thread_and_its_messages_through_a_takeover(self):
        def destroy_owner(state):
            self.cluster.owner().destroy()
            return {"messages": [noise(2)]}

        self.start_cluster()
        saver, other = self.opened(), self.opened()
        with saver.hold("t") as held, ThreadPoolExecutor(1) as elsewhere:
            one_step(saver, destroy_owner).invoke({"messages": [noise(1)]}, CONFIG)
            self.assertRaises(waggle.Denied, elsewhere.submit(put, other, "z", "theirs").result)
        self.assertFalse(held.lost)
        state = one_step(other).get_state(CONFIG)
        self.assertEqual((state.values["messages"], state.next), ([noise(1), noise(2)], ()))


if __name__ == "__main__":
    main()
