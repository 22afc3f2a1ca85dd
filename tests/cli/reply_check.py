"""Checks replies against their schemas. Unlike a client, it also rejects undescribed fields."""

import functools

TYPES = {"string": (str,), "integer": (int,), "number": (int, float), "boolean": (bool,),
         "null": (type(None),), "array": (list,), "object": (dict,)}


def resolve(schema, document):
    if "$ref" not in schema:
        return schema
    return functools.reduce(dict.__getitem__, schema["$ref"].split("/")[1:], document)


def problems(value, schema, document, path="reply"):
    schema = resolve(schema, document)
    if "anyOf" in schema:
        found = [problems(value, one, document, path) for one in schema["anyOf"]]
        return sum(found, []) if all(found) else []
    if "type" in schema and type(value) not in TYPES[schema["type"]]:
        return [f"{path}: expected {schema['type']}, found {value!r}"]
    if value not in schema.get("enum", [value]):
        return [f"{path}: {value!r} is not one of {schema['enum']}"]
    if "items" in schema:
        return sum((problems(item, schema["items"], document, path + "[]") for item in value), [])
    if schema.get("type") != "object":
        return []
    found = [f"{path}.{name} is missing" for name in schema.get("required", [])
             if name not in value]
    for name, member in value.items():
        rule = schema.get("properties", {}).get(name, schema.get("additionalProperties"))
        found += ([f"{path}.{name} is not described"] if rule is None
                  else problems(member, rule, document, f"{path}.{name}"))
    return found


def check(value, schema, document):
    found = problems(value, schema, document)
    if found:
        raise AssertionError(f"{found} in {value}; see ops/table/replies/")


def failure_of(reply, failure):
    """A failure may have any field of the reply."""
    return {**failure, "properties": {**failure["properties"], **reply["properties"]}}


class Lines:
    """Checks an agent's lines against `waggle reference operations --json`."""

    def __init__(self, table):
        self.table = table
        self.rows = {row["name"]: row for row in table["operations"]}
        self.events = {one["event"]: table["types"][one["type"]] for one in table["events"]
                       if one["stream"] == "agent"}

    def check_event(self, line):
        check(line, self.events[line["event"]], self.table)

    def check_reply(self, op, line):
        if line["event"] == "error":
            return self.check_event(line)
        row, types = self.rows[op], self.table["types"]
        assert line["event"] in row["reply_events"], (op, line)
        body = {name: value for name, value in line.items() if name not in ("event", "id")}
        if line["event"] == "result":
            self.check_event(line)
            body = line["result"]
        schema = types[row["reply"]]
        if line.get("ok") is False:
            schema = {**failure_of(schema, types["Failure"]), "required": []}
        check(body, schema, self.table)


class Responses:
    """Checks HTTP responses against the OpenAPI document."""

    def __init__(self, document):
        self.document = document

    def schema(self, method, path, status, media="application/json"):
        responses = self.document["paths"][path][method.lower()]["responses"]
        response = resolve(responses.get(str(status), responses["default"]), self.document)
        return resolve(response["content"][media]["schema"], self.document)

    def check_body(self, method, path, status, body):
        schema = self.schema(method, path, status)
        if status != 200:
            schema = failure_of(self.schema(method, path, 200), schema)
        check(body, schema, self.document)

    def check_event(self, path, name, data):
        choices = self.schema("GET", path, 200, "text/event-stream")["anyOf"]
        named = [one for one in choices if name in one["properties"]["event"]["enum"]]
        assert named, f"the event {name} is not described"
        check({"event": name, "data": data}, {"anyOf": named}, self.document)
