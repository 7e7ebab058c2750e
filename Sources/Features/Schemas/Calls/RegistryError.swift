internal import Base
internal import SchemaFormat
internal import TextFormats

/// A refusal with one of Confluent's error codes. Where programs are known to match a message, it begins
/// with the words that they expect.
public struct RegistryError: Error, Sendable {
    /// The first three digits are the HTTP status.
    public enum Code: Int, Sendable {
        case badRequest = 400, unknownPath = 404, wrongMethod = 405
        case denied = 40301
        case subjectNotFound = 40401, versionNotFound, schemaNotFound
        case subjectSoftDeleted = 40404, subjectNotSoftDeleted, versionSoftDeleted, versionNotSoftDeleted
        case noOwnLevel = 40408, noOwnMode
        case incompatible = 40901
        case invalidSchema = 42201, invalidVersion, invalidLevel, invalidMode, notPermitted, stillReferenced
        case invalidSubject = 42208, tooLarge
        case storeFailed = 50001, timedOut, forwardingFailed, noLeader
    }

    public let code: Code
    public let message: String
    /// The missing permission and its topic, for the audit log.
    public internal(set) var denial: (permission: SubjectAccess.Permission, topic: String)?

    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    /// Runs work on a schema, and translates its error.
    static func translating<Value>(_ work: @autoclosure () throws(SchemaError) -> Value) throws(RegistryError)
        -> Value
    {
        do throws(SchemaError) {
            return try work()
        } catch {
            throw RegistryError(error)
        }
    }

    init(_ error: SchemaError) {
        if case .beyondLimit = error {
            self.init(.tooLarge, "The schema is too large: \(error).")
        } else {
            self.init(.invalidSchema, "Invalid schema: \(error).")
        }
    }

    static func notServed(_ feature: String) -> RegistryError {
        RegistryError(.notPermitted, "dmq's schema registry does not serve \(feature).")
    }

    static func missing(subject: String) -> RegistryError {
        RegistryError(.subjectNotFound, "Subject '\(subject)' not found.")
    }

    public var response: RegistryResponse {
        let number = code.rawValue
        return .failure(status: number < 1_000 ? number : number / 100, code: number, message)
    }
}

/// An HTTP status with a body of JSON, or of a schema's text.
public struct RegistryResponse: Sendable {
    public var status = 200
    public let body: [UInt8]

    public init(status: Int = 200, body: [UInt8]) {
        self.status = status
        self.body = body
    }

    /// An error in the form that clients of the registry read.
    public static func failure(status: Int, code: Int, _ message: String) -> RegistryResponse {
        var response = object { json in
            json.field("error_code", code)
            json.field("message", message)
        }
        response.status = status
        return response
    }

    static func object(_ fields: (inout JSONText) -> Void) -> RegistryResponse {
        var json = JSONText()
        json.object(fields)
        return RegistryResponse(body: json.bytes)
    }

    static func list<Item>(_ items: [Item], _ write: (inout JSONText, Item) -> Void) -> RegistryResponse {
        var json = JSONText()
        json.array { json in for item in items { write(&json, item) } }
        return RegistryResponse(body: json.bytes)
    }

    static func list(_ numbers: [Int32]) -> RegistryResponse { list(numbers) { $0.value($1) } }
    static func list(_ names: [String]) -> RegistryResponse { list(names) { $0.value($1) } }
}
