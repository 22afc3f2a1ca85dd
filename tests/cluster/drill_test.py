"""The recovery drill for a cluster whose nodes share a snapshot directory."""

import shutil

import drill
import program
from database_case import DatabaseCase

NODES = ("a", "b")


class ClusterDrill(drill.Drill, DatabaseCase):
    replicas = 1
    server_count = len(NODES)

    def start_servers(self, endpoints):
        nodes = [self.node(name, "--cluster-shards", 2, *drill.SERVER_OPTIONS, listen=endpoint)
                 for name, endpoint in zip(NODES, endpoints)]
        self.await_shards("owner", list(NODES))
        return nodes

    def destroy_data(self):
        for name in NODES:
            shutil.rmtree(self.directory / name)
        self.postgres.sql(f"DROP DATABASE {self.database} WITH (FORCE)")
        self.use_new_database()

    def restore(self, *arguments):
        self.admin("restore", *arguments)


if __name__ == "__main__":
    program.main()
