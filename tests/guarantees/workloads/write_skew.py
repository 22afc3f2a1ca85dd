"""Each of two workers leaves its post only while the other is there. One post is always staffed."""

from .workload import Workload, think, verify

POSTS = ["app/post/worker-0", "app/post/worker-1"]


def check_staffed(posts):
    verify(any(posts.values()), f"both posts are empty: {posts}")


class WriteSkew(Workload):
    seed = [{"op": "put", "key": key, "value": 1} for key in POSTS]

    def step(self, worker, tag):
        session = worker.driver.session()
        own = f"app/post/{worker.name}"
        [other] = set(POSTS) - {own}
        posts = self._read(session)
        think()
        if not posts[own]["value"] or not posts[other]["value"]:
            reply = session.call("put", key=own, value=1)
        else:
            reply = session.call("put", key=own, value=0,
                                 depends_on={other: posts[other]["version"]})
        self._read(session)
        reply.require()

    def _read(self, session):
        posts = session.list("app/post/*")
        check_staffed({key: record["value"] for key, record in posts.items()})
        return posts

    def check_final_state(self):
        check_staffed(self.testbed.committed("app/post/*"))
