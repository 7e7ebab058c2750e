import SchemaFormat
import Schemas
import Testing

@Suite struct RegistryRouteTests {
    private let registry = TestRegistry()

    @Test("A schema has one ID in all subjects, whatever its layout")
    func ids() {
        #expect(registry.register("a", #"{ "type": "string" }"#) == "1")
        #expect(registry.register("b", "\u{FEFF}\"string\"\r\n") == "1")
        #expect(
            registry.register(":.:a", #""string""#) == "1" && registry("GET subjects/a/versions") == "[1]")
        #expect(registry("GET schemas/ids/1/subjects") == #"["a","b"]"#)
        #expect(registry("GET schemas/ids/1/versions?offset=1") == #"[{"subject":"b","version":1}]"#)
        #expect(registry("GET contexts/./subjects/a/versions/-1/schema") == #""string""#)
        // The MD5 hash of the text.
        let guid = "095d71cf-1255-6b9d-5e33-0ad575b3df5d"
        #expect(registry("GET schemas/ids/1", field: "guid") == guid)
        #expect(registry("GET schemas/guids/\(guid)/ids") == #"[{"context":".","id":1}]"#)
        #expect(registry("GET schemas?subjectPrefix=b").hasPrefix(#"[{"subject":"b","version":1,"id":1,"#))
        #expect(registry("GET v1/metadata/id").contains(#""kafka-cluster":"c""#))
    }

    @Test(
        "Each level compares the right versions in the right direction",
        arguments: [
            ("NONE", "1111"), ("BACKWARD", "1011"), ("FORWARD", "0111"), ("FULL", "0011"),
            ("BACKWARD_TRANSITIVE", "1001"), ("FORWARD_TRANSITIVE", "0101"), ("FULL_TRANSITIVE", "0001"),
        ])
    func levels(level: String, expected: String) {
        registry.register("s", record("a:int", "old:int:0"))
        registry.register("s", record("a:int"))
        registry("PUT config", #"{"compatibility":"\#(level.lowercased())"}"#)
        let candidates = [
            record("a:long"), record("a:int", "b:int"), record("a:int", "old:boolean:true"),
            record("a:int", "b:int:0"),
        ]
        for (schema, verdict) in zip(candidates, expected) {
            #expect(
                registry("POST compatibility/subjects/s/versions", body(schema), field: "is_compatible")
                    == "\(verdict == "1")")
            #expect(TestRegistry(registry.log).register("s", schema) == (verdict == "1" ? "3" : "40901"))
        }
    }

    @Test("A refusal names the field, the rule and the remedy")
    func refusal() {
        registry.register("s", record("a:int"))
        let message = registry(
            "POST subjects/s/versions", body(record("a:int", "price:int")), field: "message")
        for part in ["R.price", "READER_FIELD_MISSING_DEFAULT_VALUE", "version 1", "a default"] {
            #expect(message.contains(part))
        }
        #expect(registry.register("s", "{}", #""schemaType":"JSON""#) == "40901")
        #expect(
            registry("POST compatibility/subjects/s/versions/1?verbose=True", body("{")).contains(
                "Invalid schema"))
    }

    @Test("Normalization and the lenient policy can be set for a subject")
    func settings() {
        let type = #""schemaType":"JSON""#
        let wider = #"{"type":"object","properties":{"a":{"type":"string"}}}"#
        registry("PUT config/s", #"{"normalize":true}"#)
        #expect(registry.register("s", #"{"type":"object","title":"t"}"#, type) == "1")
        #expect(registry.register("s", #"{"title":"t","type":"object"}"#, type) == "1")
        #expect(registry.register("s", wider, type) == "40901")
        registry("PUT config/s", #"{"compatibilityPolicy":"LENIENT"}"#)
        #expect(
            registry.register("s", wider, type) == "2"
                && registry("GET config/s", field: "normalize") == "true")
        registry("PUT config/other", #"{"alias":"s"}"#)
        #expect(registry("GET subjects/other/versions") == "[1,2]")
        registry("DELETE config/s")
        #expect(registry("GET config/s?defaultToGlobal=true") == #"{"compatibilityLevel":"BACKWARD"}"#)
    }

    @Test("A deletion is soft first, and a schema stays readable until it is permanent")
    func deletions() {
        for schema in [record("a:int"), record("a:long")] { registry.register("s", schema) }
        registry("PUT config/s", #"{"compatibility":"FULL"}"#)
        for (line, expected) in [
            ("DELETE subjects/s/versions/2?permanent=true", "40407"),
            ("DELETE subjects/s/versions/latest", "2"),
            ("DELETE subjects/s/versions/2", "40406"), ("GET subjects/s/versions/2", "40402"),
            ("GET subjects/s/versions?deletedOnly=true", "[2]"),
            ("DELETE subjects/s?permanent=true", "40405"),
            ("DELETE subjects/s", "[1]"), ("DELETE subjects/s", "40404"), ("GET subjects", "[]"),
            ("GET subjects?deleted=true", #"["s"]"#), ("GET schemas/ids/2/schema", record("a:long")),
            ("DELETE subjects/s?permanent=true", "[1,2]"), ("GET schemas/ids/2", "40403"),
            ("GET config/s", "40408"),
        ] { #expect(registry(line) == expected, "\(line)") }
    }

    @Test("A version stays while another one refers to it")
    func references() {
        #expect(registry.register("outer", record("i:Inner"), reference("Inner", "inner")) == "42201")
        registry.register("inner", record(name: "Inner"))
        #expect(registry.register("outer", record("i:Inner"), reference("Inner", "inner", -1)) == "2")
        #expect(registry("GET subjects/inner/versions/1/referencedby") == "[2]")
        let resolved = registry("GET schemas/ids/2/schema?format=resolved")
        #expect(resolved.contains(record(name: "Inner")) && registry.register("outer", resolved) == "2")
        #expect(registry("DELETE subjects/inner") == "42206")
        registry("DELETE subjects/outer")
        #expect(
            registry("DELETE subjects/inner") == "[1]"
                && registry("DELETE subjects/inner?permanent=true") == "42206")
    }

    @Test("An import keeps IDs, versions and texts, and overwrites nothing")
    func modes() {
        registry.register("a", #""int""#)
        #expect(registry.register("b", #""long""#, #""id":9"#) == "42205")
        #expect(registry("PUT mode", #"{"mode":"IMPORT"}"#) == "42205")
        registry("PUT mode?force=true", #"{"mode":"IMPORT"}"#)
        #expect(registry.register("a", #"{"type": "string"}"#, #""id":9,"version":5"#) == "9")
        #expect(registry("GET subjects/a/versions/5/schema") == #"{"type": "string"}"#)
        for more in [#""id":2147483647"#, #""id":1"#, #""id":10,"version":5"#, ""] {
            #expect(registry.register("a", #""bytes""#, more) == "42205")
        }
        registry("PUT mode", #"{"mode":"READONLY"}"#)
        #expect(registry.register("a", #""string""#) == "9" && registry("DELETE subjects/a") == "42205")
        registry("DELETE mode")
        #expect(
            registry.register("a", #""bytes""#) == "10" && registry("GET subjects/a/versions") == "[1,5,6]")
    }

    @Test("Versions inherit their metadata, and only those of a group are compared")
    func contracts() {
        registry("PUT config/s", #"{"compatibilityGroup":"major"}"#)
        registry.register("s", #""int""#, #""metadata":{"properties":{"major":"1"}}"#)
        #expect(registry.register("s", #""long""#) == "2" && registry.register("s", #""string""#) == "40901")
        #expect(registry.register("s", #""string""#, #""metadata":{"properties":{"major":"2"}}"#) == "3")
        #expect(registry("GET subjects/s/metadata?key=major&value=1", field: "id") == "2")
        #expect(registry.register("s", "", #""ruleSet":{"domainRules":[{"name":"r"}]}"#) == "4")
    }

    @Test("A look-up prefers the version with the same contract, and metadata can name a version")
    func contractVersions() {
        func stating(_ number: Int) -> String {
            #""metadata":{"properties":{"confluent:version":"\#(number)"}}"#
        }
        registry.register("s", #""int""#)
        #expect(registry.register("s", #""int""#, stating(1)) == "1")
        for _ in 1...2 { #expect(registry.register("s", #""int""#, stating(2)) == "2") }
        #expect(registry("POST subjects/s", body(#""int""#), field: "version") == "1")
        registry.register("t", #""long""#, #""version":1"#)
        #expect(registry("GET subjects/t/metadata?key=confluent:version&value=1", field: "id") == "3")
    }

    @Test("A name that Avro does not allow can be imported and used, but not registered")
    func misspelledNames() {
        let schema = #"{"type":"record","name":"R","fields":[{"name":"user-id","type":"int"}]}"#
        #expect(registry.register("s", schema) == "42201")
        registry("PUT mode", #"{"mode":"IMPORT"}"#)
        #expect(registry.register("s", schema, #""id":9"#) == "9")
        registry("DELETE mode")
        #expect(registry.register("s", schema) == "9")
        #expect(registry.register("s", #"{"type":"record","name":"R","fields":[]}"#) == "10")
    }

    @Test("The version -1 makes an old schema the latest, and the metadata follows the number")
    func renumbering() {
        registry.register(
            "s", #"{"type":"int","a":1,"b":2}"#, #""metadata":{"properties":{"confluent:version":"1"}}"#)
        registry.register("s", #""int""#)
        #expect(registry("POST subjects/s", body(#"{"type":"int","b":2,"a":1}"#), field: "version") == "1")
        for _ in 1...2 { registry.register("s", #"{"type":"int","a":1,"b":2}"#, #""version":-1"#) }
        #expect(registry("GET subjects/s/versions/latest").contains(#""confluent:version":"3""#))
        #expect(registry.register("s", #""long""#, #""metadata":{"tags":5}"#) == "42201")
    }

    @Test(
        "Wrong and unserved calls have their codes, and write nothing",
        arguments: [
            ("GET subjects/x/versions", "", "40401"), ("GET subjects/x/versions/0", "", "42202"),
            ("GET schemas/ids/99999999999", "", "40403"), ("GET mode/x", "", "40409"),
            ("PUT subjects", "", "405"),
            ("GET schemas/x", "", "404"), ("POST subjects/x/versions", "[", "400"),
            ("POST subjects/x/versions", "{}", "42201"),
            ("PUT config", #"{"compatibility":"x"}"#, "42203"), ("PUT mode", "{}", "42204"),
            ("PUT config", #"{"defaultRuleSet":{}}"#, "42205"), ("GET subjects/:.c:x/versions", "", "42205"),
            ("GET schemas/ids/1?subject=:.c:", "", "42205"), ("GET contexts/.c/subjects", "", "42205"),
            ("DELETE mode?recursive=true", "", "42205"), ("GET schemas?ruleType=CEL", "", "42205"),
            ("POST associations:batchGet", "", "42205"),
            ("POST associations", "", "42205"), ("GET subjects/a\nb/versions", "", "42208"),
        ])
    func errors(line: String, body: String, code: String) {
        #expect(registry(line, body) == code && registry.log.isEmpty)
    }

    @Test("Size, nesting and references have limits")
    func limits() {
        #expect(
            registry.register("s", String(repeating: " ", count: SchemaLimits.textByteCount + 1)) == "42209")
        #expect(registry.register("s", String(repeating: "[", count: 10_000)) == "42209")
        for number in 1...SchemaLimits.referenceCount + 1 {
            registry.store(
                #"{"keytype":"SCHEMA","subject":"chain","version":\#(number)}"#,
                body("[]", #""id":\#(number),"# + reference("n\(number)", "chain", number + 1)))
        }
        #expect(registry.register("s", "[]", reference("n", "chain")) == "42209")
    }

    @Test("Permissions on a topic cover its subjects, and reading covers what they refer to")
    func permissions() {
        registry.register("shared", record(name: "Inner"))
        registry.register("mine-value", record("i:Inner"), reference("Inner", "shared"))
        registry.register("secret-value", record(name: "Secret"))
        registry("PUT config/mine", #"{"alias":"secret-value"}"#)
        registry.access = SubjectAccess(user: "bob") {
            ["mine", "_schemas"].contains($1) && [.describe, .write].contains($0)
        }
        #expect(registry("GET subjects") == #"["mine-value"]"# && !registry("GET schemas").contains("Secret"))
        #expect(registry("GET subjects/shared/versions/1", field: "id") == "1")
        #expect(
            registry.register("mine-key", record("s:Secret"), reference("Secret", "secret-value")) == "40301")
        for line in [
            "GET schemas/ids/3", "GET subjects/secret-value/versions/1", "GET subjects/absent/versions",
            "GET subjects/mine/versions/1",
            "POST subjects/shared/versions", "DELETE subjects/mine-value", "PUT config/mine-value",
            "PUT mode",
        ] { #expect(registry(line, "{}") == "40301", "\(line)") }
        #expect(registry.register("mine-key", #""int""#) == "4")
    }
}
