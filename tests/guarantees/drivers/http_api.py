"""Sends one HTTP request per call."""

import contextlib
import http.client
import json

from program import PATIENCE

from .driver import Driver


class HttpDriver(Driver):
    _node = 0  # advances like a load balancer that looks for the owner

    def connect(self):
        return lambda calls, caller: [self._post(**call) for call in calls]

    def address(self):
        addresses = self.service.http_addresses
        return addresses[self._node % len(addresses)]

    def _post(self, op, **arguments):
        reply = send(self.address(), f"/v1/{op}", arguments)
        if reply.get("code") == "unavailable":
            self._node += 1
        return reply


class Response(dict):
    """A JSON body. Without a response, it has no status and describes the failure."""

    status = None
    headers = {}


def send(address, path, body, headers={}, method="POST"):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
        try:
            connection.connect()
        except ConnectionError as error:
            return Response(code="unavailable", text=str(error), unreachable=True)
        try:
            connection.request(method, path, None if body is None else json.dumps(body),
                               {"Content-Type": "application/json", **headers})
            answer = connection.getresponse()
            response = Response(json.loads(answer.read() or "{}"))
        except (ConnectionError, http.client.HTTPException) as error:
            return Response(code="unknown", text=str(error), unreachable=True)
        response.status, response.headers = answer.status, answer.headers
        return response
