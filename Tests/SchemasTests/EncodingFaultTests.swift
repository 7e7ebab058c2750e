import SchemaFormat
import Schemas
import Testing

@Suite struct EncodingFaultTests {
    @Test(arguments: [
        ("1", ""), ("{}", "/n"), ("{'n':1,'x':1}", "/x"), ("{'n':1,'m':{'a/~':[1,'x']}}", "/m/a~1~0/1"),
        ("{'n':1,'u':{'n':'x'}}", "/u/n"), ("{'n':1,'u':{'R':{'n':'x'}}}", "/u/R/n"),
    ])
    func avro(value: String, pointer: String) throws {
        let schema = try SchemaType.avro.schema(
            """
            {'type':'record','name':'R','fields':[{'name':'n','type':'int'},
             {'name':'m','type':{'type':'map','values':{'type':'array','items':'int'}},'default':{}},
             {'name':'u','type':['null','R'],'default':null}]}
            """)
        #expect(try schema.pointer(value) == pointer)
    }

    @Test(arguments: [
        ("1", ""), ("{}", "/n"), ("{'n':1,'x':1}", "/x"), ("{'n':1,'m':{'k':{'n':'x'}}}", "/m/k/n"),
        ("{'n':1,'allIds':[1,'x']}", "/allIds/1"), ("{'n':1,'all_ids':2}", "/all_ids"),
    ])
    func protobuf(value: String, pointer: String) throws {
        let schema = try SchemaType.protobuf.schema(
            "message R { required int32 n = 1; map<string, R> m = 2; repeated int32 all_ids = 3; }")
        #expect(try schema.pointer(value) == pointer)
    }

    @Test(arguments: [
        ("1", ""), ("{}", "/n"), ("{'n':1,'x':1}", "/x"), ("{'n':1,'l':[null,{'n':'x'}]}", "/l/1/n"),
        ("{'n':1,'l':[{}]}", "/l/0/n"), ("{'n':1,'l':[null,null]}", "/l/1"),
    ])
    func jsonSchema(value: String, pointer: String) throws {
        let schema = try SchemaType.json.schema(
            """
            {'type':'object','required':['n'],'additionalProperties':false,'properties':{
             'n':{'type':'integer'},
             'l':{'uniqueItems':true,'items':{'oneOf':[{'type':'null'},{'$ref':'#'}]}}}}
            """)
        #expect(try schema.pointer(value) == pointer)
    }
}
