import AvroFormat
import SchemaFormat
import Testing

@Suite("Parsing and printing Avro schemas")
struct AvroSchemaTextTests {
    private static let canonical: [(String, String)] = [
        ("\u{FEFF}/* a */ {'type': 'string', 'doc': 'd'} // b\r\n", "'string'"),
        (
            #"{'p':[-0,1.50,1e7,0.0001,1e400,'\u001f\u007f\n'],'type':'int'}"#,
            "{'type':'int','p':[0,1.5,1.0E7,1.0E-4,'Infinity','\\u001F\u{7F}\\n']}"
        ),
        (
            "{'aliases':['a.X','b.Y','X'],'p':1,'fields':[],'doc':'','name':'a.R','type':'error'}",
            "{'type':'error','name':'R','namespace':'a','doc':'','fields':[],'p':1,'aliases':['X','b.Y']}"
        ),
        (
            record(field("é", "'float'", "'p':1,'aliases':['b'],'order':'IGNORE','default':'2','doc':'d'")),
            record(field("é", "'float'", "'doc':'d','default':2.0,'order':'ignore','aliases':['b'],'p':1"))
        ),
        (
            record(field("a", "'F'", "'default':null"), field("b", fixed(1)), field("c", "{'type':'F'}")),
            record(field("a", fixed(1), "'default':null"), field("b", "'F'"), field("c", "'F'"))
        ),
        (
            record(
                field("a", "['my-app.R',\(fixed(1, ",'namespace':''"))]"), field("b", "'F'"), name: "my-app.R"
            ),
            "{'type':'record','name':'R','namespace':'my-app','fields':[{'name':'a','type':"
                + "['R',{'type':'fixed','name':'F','namespace':'','size':1}]},{'name':'b','type':'F'}]}"
        ),
    ]

    @Test("the canonical form is the one that Java prints", arguments: canonical)
    func printing(text: String, expected: String) throws {
        #expect(try schema(text).text(.canonical) == json(expected))
        #expect(try schema(expected).text(.canonical) == json(expected))
    }

    private static let normalized: [(String, String)] = [
        (
            "{'type':'bytes','z':{'b':1,'a':2},'scale':0,'a':1,'precision':4,'logicalType':'decimal'}",
            "{'type':'bytes','logicalType':'decimal','precision':4,'a':1,'scale':0,'z':{'a':2,'b':1}}"
        ),
        ("{'type':'long','logicalType':'date','a':1}", "{'type':'long','a':1,'logicalType':'date'}"),
        (fixed(1, ",'doc':'','aliases':['B','A']"), fixed(1, ",'aliases':['A','B']")),
        (
            record(field("a", map(array("'double'")), "'default':{'y':[1],'x':[]},'aliases':['c','b']")),
            record(field("a", map(array("'double'")), "'default':{'x':[],'y':[1.0]},'aliases':['b','c']"))
        ),
        (record(field("a", "['null','int']", "'default':'null'")), record(field("a", "['null','int']"))),
    ]

    @Test("normalizing orders what has no order", arguments: normalized)
    func normalizing(text: String, expected: String) throws {
        #expect(try schema(text).text(.normalized) == json(expected))
    }

    @Test("references are named in the canonical form, and written out in the resolved one")
    func references() throws {
        let other = record(field("f", fixed(2)), name: "Other")
        let parsed = try schema("['Other','F']", references: [other])
        #expect(parsed.text(.canonical) == json("['Other',\(fixed(2))]"))
        #expect(parsed.text(.resolved) == json("[\(other),'F']"))
        #expect(
            try schema(parsed.text(.canonical), references: [other]).text(.resolved) == parsed.text(.resolved)
        )
        #expect(refusal { try schema("'int'", references: ["{"]) }.hasPrefix("in the reference 'other': "))
    }

    private static let mistakes: [(String, String)] = [
        ("{'type':", "not JSON: unexpected end in line 1"),
        ("{}", "the schema has no 'type'"),
        ("7", "a type must be a name"),
        ("[null]", "null must be written in quotes"),
        ("['int',['long']]", "cannot have a union"),
        ("['int',\(logical("int", "date"))]", "has the type 'int' twice"),
        (record(field("a", "'strng'")), "define the type 'strng'; did you mean 'string'?"),
        (record(field("a", "'array'", "'items':'int'")), "R.a: the type array needs an object"),
        (record(field("a", record("{'name':'b'}", name: "S"))), "R.a.b: the field has no 'type'"),
        (record(field("", "'int'")), "R: the name '' must consist of"),
        (record(field("a", "'int'"), field("a", "'int'")), "has the field 'a' twice"),
        (record(field("a", "'int'", "'order':'up'")), "ascending, descending or ignore"),
        (record(field("a", fixed(1)), field("b", fixed(2))), "R.b: the type 'F' has two different"),
        (record(field("a", record())), "two different definitions"),
        (record("'a'"), "a field must be an object"),
        (record(name: "int"), "name of a primitive type"),
        (enumeration("'A','A'"), "has the symbol 'A' twice"),
        (enumeration("1"), "must be a list of strings"),
        (enumeration("'A'", ",'default':'B'"), "one of its symbols"),
        (fixed(-1), "a number of bytes"),
    ]

    @Test("a mistake is named with its place", arguments: mistakes)
    func mistake(text: String, expected: String) {
        #expect(refusal { try schema(text) }.contains(expected))
    }

    @Test("a name with a hyphen is read, but refused in a new schema")
    func misspelling() throws {
        let stored = try schema(record(field("a-b", "'int'")))
        #expect(refusal { try stored.checkAsNew() }.contains("R: the name 'a-b' must consist of"))
    }
}
