"""A client is admitted although its descriptor has just served a broadcast connection."""

import multiprocessing
import socket

import proxy
from inbox import program


def connect_and_leave(port):
    while True:
        with socket.create_connection(("127.0.0.1", port)) as connection:
            connection.recv(1)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")


class DescriptorReuse(program.Case):
    def test_clients_are_admitted_while_followers_come_and_go(self):
        [channel] = proxy.free_ports(1)
        self.serve("--memory", config=f"[coordinator]\nbroadcast_ports = [{channel}, {channel}]\n")
        self.attached_agent("ada")
        for _ in range(3):
            follower = multiprocessing.Process(target=connect_and_leave, args=[channel])
            follower.start()
            self.addCleanup(follower.join)
            self.addCleanup(follower.kill)
        for number in range(150):
            self.out("state", "put", "k", number)


if __name__ == "__main__":
    program.main()
