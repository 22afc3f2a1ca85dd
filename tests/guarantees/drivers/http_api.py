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

    def _post(self, op, **arguments):
        addresses = self.service.http_addresses
        reply = post(addresses[self._node % len(addresses)], op, arguments)
        if reply.get("code") == "unavailable":
            self._node += 1
        return reply


def post(address, op, arguments):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
        try:
            connection.connect()
        except ConnectionError as error:
            return {"code": "unavailable", "text": str(error)}
        try:
            connection.request("POST", f"/v1/{op}", json.dumps(arguments),
                               {"Content-Type": "application/json"})
            return json.loads(connection.getresponse().read())
        except (ConnectionError, http.client.HTTPException) as error:
            return {"code": "unknown", "text": str(error)}
