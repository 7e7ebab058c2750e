internal import CShims
internal import Glibc

/// The arguments and environment variables of the process.
public enum ProcessEnvironment {
    /// The program's name and its arguments. Unlike `CommandLine.arguments`, they are also found when a
    /// preloaded library has changed the environment.
    public static var arguments: [String] {
        var result: [String] = []
        while let text = dmq_argument(Int32(result.count)) { result.append(String(cString: text)) }
        return result
    }

    /// Nil when there is no such variable.
    public static func value(_ name: String) -> String? {
        guard let text = getenv(name) else { return nil }
        return String(cString: text)
    }

    /// Sets a variable for the libraries that read it, unless it is set. Only before other threads start.
    public static func setDefault(_ name: String, to value: String) { _ = setenv(name, value, 0) }

    /// All variables, by their names. Of several with one name the first counts, as for `value`.
    public static var all: [String: String] {
        var result: [String: String] = [:]
        var index = 0
        while let entry = environ[index] {
            index += 1
            let bytes = String(cString: entry).utf8
            guard let equals = bytes.firstIndex(of: UInt8(ascii: "=")) else { continue }
            let name = String(decoding: bytes[..<equals], as: UTF8.self)
            if result[name] == nil {
                result[name] = String(decoding: bytes[equals...].dropFirst(), as: UTF8.self)
            }
        }
        return result
    }
}
