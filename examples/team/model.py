"""Stands in for a paid service that admits three calls at once.

usage: model.py QUESTION    asks the service at $MODEL_URL, and prints its answer
"""

import os
import sys
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

ADMITTED = 3
PRICE = "0.03"
THINKING_SECONDS = 0.3


class Service(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.lock = threading.Lock()
        self.running = self.most = self.answered = self.refused = 0

    def think(self) -> bool:
        """False if the service is full."""
        with self.lock:
            if self.running == ADMITTED:
                self.refused += 1
                return False
            self.running += 1
            self.most = max(self.most, self.running)
        time.sleep(THINKING_SECONDS)
        with self.lock:
            self.running -= 1
            self.answered += 1
        return True


class Handler(BaseHTTPRequestHandler):
    server: Service

    def do_POST(self) -> None:
        question = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200 if self.server.think() else 429)
        self.end_headers()
        self.wfile.write(b"notes on " + question)

    def log_message(self, format: str, *arguments: object) -> None:
        pass


def ask(question: str) -> str:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(os.environ["MODEL_URL"], question.encode(), timeout=30) as response:
        return str(response.read().decode())


if __name__ == "__main__":
    print(ask(sys.argv[1]))
