"""Converts the entries of a coordinator's `schemas` to JSON Schema text."""

import importlib
import inspect
import json
import math
import re
from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from .encoding import pydantic_package
from .errors import Rejected
from .values import to_json

_DECIMAL = {"type": "string", "pattern": r"^-?\d+(\.\d+)?(E[+-]\d+)?$"}
_EXACT_NUMBER = re.compile(r'\{"~number": ?"([^"]+)"\}')
_BOUNDS = ("ge", "gt", "le", "lt", "multiple_of")
_UNICODE_CLASSES = {r"\d": r"\p{Nd}", r"\D": r"\P{Nd}", r"\w": r"\p{L}\p{M}\p{N}\p{Pc}",
                    r"\W": r"\p{C}\p{S}\p{Z}\p{Pd}\p{Pe}\p{Pf}\p{Pi}\p{Po}\p{Ps}"}


def schema_text(source: Any) -> str:
    """A pydantic model is described as `encoding.encode` writes its instances."""
    if isinstance(source, str):
        return source
    if pydantic_package(type(source)):
        raise Rejected(f"pass the class {type(source).__name__} as a schema, not an instance")
    if not isinstance(source, type):
        return to_json(source)
    package = pydantic_package(source)
    if not package:
        raise Rejected(f"{source.__name__} is neither a JSON Schema nor a pydantic model")
    try:
        return _EXACT_NUMBER.sub(r"\1", to_json(_model_schema(source, package)))
    except (TypeError, ValueError, RuntimeError) as error:
        raise Rejected(f"{source.__name__} has no JSON Schema: {error}") from error


def _model_schema(model: Any, package: str) -> object:
    if hasattr(model, "model_json_schema"):
        # Some versions allow any string for a Decimal, and others refuse its exponent.
        standard = importlib.import_module("pydantic.json_schema").GenerateJsonSchema

        def decimal_schema(_: object, core: dict[str, Any]) -> dict[str, Any]:
            return _bounded({"type": "string"} if core.get("allow_inf_nan") else _DECIMAL, core)

        def str_schema(generator: object, core: dict[str, Any]) -> dict[str, Any]:
            return _use_unicode_classes(standard.str_schema(generator, core))

        overrides = {"decimal_schema": decimal_schema, "str_schema": str_schema}
        return model.model_json_schema(
            mode="serialization", by_alias=model.model_config.get("serialize_by_alias", False),
            schema_generator=type("Generator", (standard,), overrides))
    root = json.loads(model.schema_json(by_alias=False))
    tools = importlib.import_module(f"{package}.schema")
    for one, name in tools.get_model_name_map(tools.get_flat_models_from_model(model)).items():
        schema = root.get("definitions", {}).get(name, root if one is model else {})
        for field in getattr(one, "__fields__", {}).values():
            _widen(field, schema.get("properties", {}).get(field.name, {}))
    return root


def _bounded(decimal: dict[str, str], limits: Mapping[str, Any]) -> dict[str, Any]:
    """Adds the bounds of a Decimal to the schema of its string."""
    bounds: dict[str, Any] = {
        name: {"~number": str(bound)} for name in _BOUNDS  # a float would round it
        if (bound := limits.get(name)) is not None and math.isfinite(bound)}
    places, digits = limits.get("decimal_places"), limits.get("max_digits")
    if digits or places is not None:
        bounds["multipleOf"] = {"~number": f"1e-{digits if places is None else places}"}
    if digits:
        bounds["not"] = {"pattern": rf"^[-0.]*[1-9](\.?\d){{{digits - 1},}}\.?[1-9]"}
        bounds["exclusiveMaximum"] = 10 ** (digits - (places or 0))
        bounds["exclusiveMinimum"] = -bounds["exclusiveMaximum"]
    return {**decimal, **bounds, "decimalString": True}


def _use_unicode_classes(schema: dict[str, Any]) -> dict[str, Any]:
    r"""Rewrites \w and \d in place, because JSON Schema limits them to ASCII."""
    def rewrite(token: re.Match[str]) -> str:
        text = f"[{token[0]}]" if token[0] in _UNICODE_CLASSES else token[0]
        return re.sub(r"\\.", lambda escape: _UNICODE_CLASSES.get(escape[0], escape[0]), text)

    if "pattern" in schema:
        schema["pattern"] = re.sub(r"\\.|\[(?:\\.|[^\\\]])*\]", rewrite, schema["pattern"])
    return schema


def _widen(field: Any, schema: dict[str, Any]) -> None:
    """Adds what pydantic 1 leaves out: null for an Optional, and a string for a Decimal."""
    parts = schema.get("anyOf") or schema.get("items") or schema.get("additionalProperties") or []
    for inner, part in zip(field.sub_fields or [], parts if isinstance(parts, list) else [parts]):
        _widen(inner, part)
    _use_unicode_classes(schema)
    others = [{"type": "null"}] if field.allow_none else []
    if schema.get("type") == "number" and Decimal in getattr(field.type_, "__mro__", ()):
        others.append(_bounded(_DECIMAL, dict(inspect.getmembers(field.type_))))
    if others:
        declared = dict(schema)
        schema.clear()
        schema["anyOf"] = [declared, *others]
