"""Workers move money between accounts in atomic groups. Every read shows the same total."""

import random

from .workload import Workload, think, verify

ACCOUNTS = [f"app/account/{name}" for name in "abcde"]
OPENING_BALANCE = 100


def check_total(balances):
    total = sum(balances.values())
    verify(total == OPENING_BALANCE * len(ACCOUNTS), f"the accounts add up to {total}: {balances}")


class Transfers(Workload):
    agents = 3
    seed = [{"op": "put", "key": key, "value": OPENING_BALANCE} for key in ACCOUNTS]

    def step(self, worker, tag):
        session = worker.driver.session()
        accounts = self._read(session)
        think()
        amount = random.randint(1, 20)
        reply = session.call("group", entries=[
            {"op": "put", "key": key, "value": accounts[key]["value"] + change,
             "if_version": accounts[key]["version"]}
            for key, change in zip(random.sample(ACCOUNTS, 2), (-amount, amount))])
        self._read(session)  # the replica may not have the commit yet
        reply.require()

    def _read(self, session):
        accounts = session.list("app/account/*")
        check_total({key: record["value"] for key, record in accounts.items()})
        return accounts

    def check_final_state(self):
        check_total(self.testbed.committed("app/account/*"))
