"""The recovery drill for a single coordinator."""

import shutil

import drill
import program


class CoordinatorDrill(drill.Drill, program.Case):
    server_count = 1

    def start_servers(self, endpoints):
        return [self.serve("--data", "store", *drill.SERVER_OPTIONS, listen=endpoints[0])]

    def destroy_data(self):
        shutil.rmtree(self.directory / "store")

    def restore(self, *arguments):
        self.out("snapshot", "restore", *arguments, "--store", "store")


if __name__ == "__main__":
    program.main()
