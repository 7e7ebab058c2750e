"""Generated JSON Schemas and documents get the same verdicts from dmq as from PyPI's jsonschema."""

import base64
import json
import random

import jsonschema
import pytest

from rest_client import Rest

DRAFTS = {
    4: jsonschema.Draft4Validator,
    6: jsonschema.Draft6Validator,
    7: jsonschema.Draft7Validator,
    2019: jsonschema.Draft201909Validator,
    2020: jsonschema.Draft202012Validator,
}
SCHEMA_COUNT = 120
DOCUMENT_COUNT = 20

TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]
NAMES = ["a", "b", "ab", "x1", "é"]
TEXTS = [*NAMES, "", "abba", "😀", "e\u0301", "12", "a b"]
# jsonschema computes in binary floating point, in which these numbers are exact.
NUMBERS = [-3, -0.5, 0, 1, 1.0, 1.5, 2, 2.25, 6, 100, 2**40]
# These patterns mean the same in Python and in ECMA-262.
PATTERNS = ["^a", "b$", "^.$", "[0-9]+", "^(a|b)*$", r"\s", "^(?!a)", "^[^x]{2,3}$"]


class Cases:
    """Draws from few names and values, so that documents often meet the keywords of a schema."""

    def __init__(self, draft, seed):
        self.draft = draft
        self.random = random.Random(f"{draft} {seed}")
        self.omitted = "contains" if seed % 2 else "unevaluatedItems"

    def some(self, values, least=1):
        return self.random.sample(values, self.random.randint(least, 3))

    def document(self, depth=2):
        kind = self.random.randrange(7 if depth else 3)
        if kind < 3:
            return self.random.choice([[None, True, False], NUMBERS, TEXTS][kind])
        if kind < 5:
            return [self.document(depth - 1) for _ in range(self.random.randrange(4))]
        return {name: self.document(depth - 1) for name in self.some(NAMES, 0)}

    def root(self):
        return {
            "$schema": DRAFTS[self.draft].META_SCHEMA["$schema"],
            "definitions": {"shared": self.schema(1, [])},
            **self.schema(3, ["#/definitions/shared"]),
        }

    def schema(self, depth, targets):
        """The targets are the references that cannot lead back here with the same value."""
        makers = self.assertions()
        chosen = {name: makers[name]() for name in self.some(list(makers), 0 if depth else 1)}
        if depth:
            makers = self.applicators(depth - 1, targets)
            chosen |= {name: makers[name]() for name in self.some(list(makers))}
        if targets and self.random.random() < 0.1:
            chosen["$ref"] = self.random.choice(targets)
        return chosen

    def assertions(self):
        choice = self.random.choice
        makers = {
            "type": lambda: choice([choice(TYPES), self.some(TYPES)]),
            "enum": lambda: [self.document(1) for _ in range(6)],
            "const": lambda: self.document(1),
            "multipleOf": lambda: choice([0.25, 0.5, 2, 3]),
            "pattern": lambda: choice(PATTERNS),
            "uniqueItems": lambda: choice([True, True, False]),
            "required": lambda: self.some(NAMES),
            "dependencies" if self.draft <= 7 else "dependentRequired": lambda: {
                choice(NAMES): self.some(NAMES)
            },
        }
        for end in ["min", "max"]:
            makers[f"{end}imum"] = lambda: choice(NUMBERS)
            makers[f"exclusive{end.title()}imum"] = lambda: choice(
                [True, False] if self.draft == 4 else NUMBERS
            )
            for unit in ["Length", "Items", "Properties", "Contains"]:
                makers[end + unit] = lambda: self.random.randrange(4)
        return makers

    def applicators(self, depth, targets):
        def same():
            return self.schema(self.random.randint(0, depth), targets)

        def inner():
            return self.schema(self.random.randint(0, depth), ["#", "#/definitions/shared"])

        def rest():
            return self.random.choice([False, True, inner()])

        makers = {
            "properties": lambda: {name: inner() for name in self.some(NAMES)},
            "patternProperties": lambda: {pattern: inner() for pattern in self.some(PATTERNS)},
            "items": lambda: (
                [inner(), inner()] if self.draft < 2020 and self.random.random() < 0.5 else inner()
            ),
            "prefixItems": lambda: [inner(), inner()],
            "dependencies" if self.draft <= 7 else "dependentSchemas": lambda: {
                self.random.choice(NAMES): same()
            },
        }
        makers |= dict.fromkeys(["allOf", "anyOf", "oneOf"], lambda: [same(), same()])
        makers |= dict.fromkeys(["not", "if", "then", "else"], same)
        makers |= dict.fromkeys(["contains", "propertyNames"], inner)
        makers |= dict.fromkeys(["additionalProperties", "additionalItems"], rest)
        makers |= dict.fromkeys(["unevaluatedProperties", "unevaluatedItems"], rest)
        if self.draft == 2019:
            # In this draft jsonschema departs from the specification: it lets `contains` evaluate items, and
            # forgets the properties that these two keywords evaluate, unless they are booleans.
            del makers[self.omitted]
            for name in ["additionalProperties", "unevaluatedProperties"]:
                makers[name] = lambda: self.random.random() < 0.5
        return makers


@pytest.mark.parametrize("draft", DRAFTS)
def test_generated_documents_are_judged_as_by_jsonschema(system, draft):
    rest = Rest(system.broker({}).address)
    valid_count = 0
    for seed in range(SCHEMA_COUNT):
        cases = Cases(draft, seed)
        schema = cases.root()
        documents = [cases.document() for _ in range(DOCUMENT_COUNT)]
        texts = [json.dumps(document) for document in documents]
        payloads = [base64.b64encode(text.encode()).decode() for text in texts]
        request = {"schemaType": "JSON", "schema": json.dumps(schema)}
        decoded = rest.post("schemas/decode", {**request, "payloads": payloads})["results"]
        encoded = rest.post("schemas/encode", {**request, "values": texts})["results"]
        for document, read, written in zip(documents, decoded, encoded, strict=True):
            compact = json.dumps(document, separators=(",", ":"), ensure_ascii=False)
            case = f"seed {seed}: {compact} with {request['schema']}"
            if DRAFTS[draft](schema).is_valid(document):
                valid_count += 1
                assert read == {"json": compact}, case
                assert written == {"payload": base64.b64encode(compact.encode()).decode()}, case
            else:
                assert "(schema: #" in read.get("error", ""), case
                assert "(schema: #" in written.get("error", ""), case
    assert 0.25 < valid_count / (SCHEMA_COUNT * DOCUMENT_COUNT) < 0.75
