internal import CommandSupport
import DMQClient
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// Calls the schema registry for a command. Each call has the whole `--timeout`.
struct RegistryCaller {
    /// An answer of the registry that is no success.
    struct Refusal: Error, CustomStringConvertible {
        let code: RegistryError.Code?
        let description: String
    }

    private let admin: Admin

    init(_ client: Client) { admin = Admin(client) }

    /// - Parameter flags: the parameters that are sent only if they are true.
    @discardableResult
    func call(
        _ method: String, _ path: [String], flags: KeyValuePairs<String, Bool> = [:],
        parameters: [(name: String, value: String)] = [], body: [UInt8] = []
    ) async throws -> OrderedJSON {
        var parameters = parameters
        for (name, isSet) in flags where isSet { parameters.append((name, "true")) }
        let (status, json) = try await admin.callRegistry(method, path, parameters: parameters, body: body)
        if status == 200 { return json }
        throw Refusal(
            code: json["error_code"]?.int32.flatMap { RegistryError.Code(rawValue: Int($0)) },
            description: json["message"]?.text ?? "the schema registry answers with the status \(status)")
    }

    /// Nil if the registry refuses with one of the codes.
    @discardableResult
    func call(
        _ method: String, _ path: [String], flags: KeyValuePairs<String, Bool> = [:], body: [UInt8] = [],
        tolerating codes: [RegistryError.Code]
    ) async throws -> OrderedJSON? {
        do {
            return try await call(method, path, flags: flags, body: body)
        } catch let refusal as Refusal where codes.contains(where: { $0 == refusal.code }) {
            return nil
        }
    }

    func subjects() async throws -> [String] {
        try await call("GET", ["subjects"]).array?.compactMap(\.text) ?? []
    }

    /// In ascending order.
    func versionNumbers(of subject: String, withDeleted: Bool = false) async throws -> [Int32] {
        let numbers = try await call(
            "GET", ["subjects", subject, "versions"], flags: ["deleted": withDeleted])
        return numbers.array?.compactMap(\.int32) ?? []
    }

    func version(
        _ choice: VersionChoice, of subject: String, withDeleted: Bool = false, withReferences: Bool = false
    ) async throws -> RegisteredVersion {
        try RegisteredVersion(
            await call(
                "GET", ["subjects", subject, "versions", "\(choice)"], flags: ["deleted": withDeleted],
                parameters: withReferences ? [FetchedSchema.parameter] : []))
    }
}

/// A version of a subject, from a response of the registry.
struct RegisteredVersion: CustomStringConvertible {
    let subject: String
    let number: Int32
    let guid: String
    let isDeleted: Bool
    let schema: FetchedSchema

    init(_ json: OrderedJSON) throws(SchemaError) {
        guard let subject = json["subject"]?.text, let number = json["version"]?.int32 else {
            throw .invalidSchema("the registry's response has no subject and version")
        }
        self.subject = subject
        self.number = number
        guid = json["guid"]?.text ?? ""
        isDeleted = json["deleted"]?.boolean ?? false
        schema = try FetchedSchema(json)
    }

    var description: String { "version \(number) of \(subject)" }
}
