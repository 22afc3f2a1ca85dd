"""pydantic models as schemas. The tests run with pydantic 1 or 2."""

import importlib
import importlib.util
import unittest
from collections.abc import Iterable
from datetime import date
from decimal import Decimal
from typing import Annotated, Any, Literal

import waggle
from program import Case, main


@unittest.skipUnless(importlib.util.find_spec("pydantic"), "pydantic is not installed")
class ModelsTest(Case):
    def setUp(self) -> None:
        super().setUp()
        pydantic = importlib.import_module("pydantic")
        cat = pydantic.create_model("Cat", kind=(Literal["cat"], ...), lives=(int | None, None))
        dog = pydantic.create_model("Dog", kind=(Literal["dog"], ...))
        self.model = pydantic.create_model(
            "Visit", pet=(cat | dog, pydantic.Field(discriminator="kind")),
            room_number=(int, pydantic.Field(alias="roomNumber", ge=1)), day=(date, ...),
            at=(tuple[float, float], (0, 0)),
            fee=(pydantic.condecimal(max_digits=12), Decimal("1E-9")),
            weights=(dict[str, list[int | None]], {"a": [1, None]}))
        self.visit = self.model(pet=cat(kind="cat"), roomNumber=1, day=date(2030, 1, 31))

    def client(self, **options: Any) -> Any:
        hive = waggle.SwarmCoordinator(schemas={"visit": self.model}, **options)
        client = self.enterContext(hive).client()
        client.put("visit", self.visit)
        return client

    def test_a_model_accepts_its_instances_and_refuses_other_values(self) -> None:
        client = self.client()
        for field, value in [("room_number", 0), ("day", None), ("at", [1, "north"]),
                             ("pet", {"kind": "eel"}), ("pet", {"kind": "cat", "lives": "nine"}),
                             ("weights", {"a": None}), ("fee", "free")]:
            with self.subTest(field), self.assertRaisesRegex(waggle.Rejected, f": /{field}"):
                client.put("visit", {**client.get_record("visit")["value"], field: value})

    def test_the_bounds_of_a_decimal_are_checked_exactly(self) -> None:
        pydantic = importlib.import_module("pydantic")
        most = Decimal("99999999999999.99")
        self.model = pydantic.create_model(
            "Visit", fee=(Decimal, pydantic.Field(gt=0, le=Decimal("9.99"))),
            top=(pydantic.condecimal(le=most), most),
            rate=(pydantic.condecimal(max_digits=5), Decimal("123.45")),
            tip=(pydantic.condecimal(max_digits=4, decimal_places=2), Decimal("99.50")))
        self.visit = self.model(fee=Decimal("9.99"))
        client = self.client()
        for field, value in [("fee", "0"), ("fee", "-1"), ("fee", "1E+1"), ("tip", "100"),
                             ("fee", "9.99000000000000000001"), ("tip", "0.125"),
                             ("rate", "123.456"), ("rate", "1E-7"), ("top", f"{most}1")]:
            with self.subTest(value), self.assertRaisesRegex(waggle.Rejected, f": /{field}"):
                client.patch("visit", {field: value})

    def test_formats_are_checked_on_request(self) -> None:
        self.client().patch("visit", {"day": "soon"})
        with self.assertRaisesRegex(waggle.Rejected, "/day must be a date"):
            self.client(check_formats=True).patch("visit", {"day": "soon"})

    def test_patterns_cover_all_scripts_as_in_pydantic(self) -> None:
        pydantic = importlib.import_module("pydantic")
        keyword = "regex" if pydantic.VERSION.startswith("1.") else "pattern"
        name = pydantic.constr(**{keyword: r"^[^\W\d][\w.-]{1,100}\W\d\\w$"})
        self.model = pydantic.create_model("Visit", name=(name | None, ...))
        self.visit = self.model(name=r"Él-José ٣\w")
        with self.assertRaisesRegex(waggle.Rejected, "/name must match"):
            self.client().put("visit", {"name": r"Él€José ٣\w"})

    def test_a_secret_is_written_neither_as_its_mask_nor_in_clear(self) -> None:
        pydantic, client = importlib.import_module("pydantic"), self.client()
        secret, make = pydantic.SecretStr, pydantic.create_model
        login = make("Login", word=(secret, ...))
        cases = [(secret, "hush"), (pydantic.SecretBytes, b"hush"), (Any, secret("hush")),
                 (dict[str, list[login]], {"a": [{"word": "hush"}]}), (set[secret], ["hush"]),
                 (dict[secret, int], {"hush": 1})]
        if hasattr(pydantic, "Secret"):
            class Pin(pydantic.Secret[int]):
                def _display(self) -> str:
                    return "####"

            frozen = make("Frozen", __config__={"frozen": True}, word=(secret, ...))
            aliased = make("Aliased", __config__={"serialize_by_alias": True},
                           word=(secret, pydantic.Field(alias="Word")))
            cases += [(pydantic.Secret[int], 7), (Pin, 7), (aliased, {"Word": "hush"}),
                      (pydantic.Secret[int], 0), (Iterable[secret], ["hush"]),
                      (set[frozen], [{"word": "hush"}])]
            reveal = pydantic.PlainSerializer(secret.get_secret_value, when_used="json")
            client.put("open", make("Open", word=(Annotated[secret, reveal], ...))(word="hush"))
            self.assertEqual(client.get_record("open")["value"], {"word": "hush"})
        for kind, value in cases:
            with self.subTest(kind), self.assertRaisesRegex(waggle.Rejected, "Secret|Pin"):
                client.put("other", [make("Outer", field=(kind, ...))(field=value)])
        hidden = make("Hidden", word=(secret, pydantic.Field(exclude=True)), rule=(str, 10 * "*"))
        client.put("other", hidden(word="hush"))
        self.assertEqual(client.get_record("other")["value"], {"rule": 10 * "*"})

    def test_an_instance_or_another_class_is_no_schema(self) -> None:
        for source, cause in [(self.visit, "pass the class Visit"), (date, "date is neither")]:
            with self.assertRaisesRegex(waggle.Rejected, cause):
                waggle.SwarmCoordinator(schemas={"visit": source})


if __name__ == "__main__":
    main()
