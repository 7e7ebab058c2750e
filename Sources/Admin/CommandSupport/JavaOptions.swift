package import DMQClient
package import Security
import SystemIO
internal import TextFormats

/// The files for logins that `KAFKA_OPTS` names. Kafka's scripts pass that variable to Java.
package struct JavaOptions {
    package static let variable = "KAFKA_OPTS"

    private let words: [Substring]

    package init(_ text: String) { words = Self.words(text) }

    /// Splits a line for a shell, and drops its quotes.
    package static func words(_ line: String) -> [Substring] {
        line.split { $0.isWhitespace || $0 == "\"" || $0 == "'" }
    }

    private func value(of property: String) -> String? {
        let prefix = "-D\(property)="
        // A second equals sign tells Java to read no other file.
        return words.last { $0.hasPrefix(prefix) }.map {
            String($0.dropFirst(prefix.count).drop { $0 == "=" })
        }
    }

    /// Java takes a path or a URL for the JAAS file.
    package var loginFilePath: String? {
        value(of: "java.security.auth.login.config").map { text in
            guard
                let prefix = ["file://localhost", "file://", "file:"].first(
                    where: text.lowercased().hasPrefix)
            else { return text }
            let path = String(text.dropFirst(prefix.count))
            return PercentText.decode(path) ?? path
        }
    }

    private var kerberosFilePath: String? { value(of: "java.security.krb5.conf") }

    /// Java can do without a krb5.conf, and MIT's library cannot.
    package var warning: String? {
        value(of: "java.security.krb5.kdc").map { _ in
            "the KDC and the realm in \(Self.variable) are ignored; write them into krb5.conf"
        }
    }

    /// Whether any of these options is given.
    package var concernsLogins: Bool { loginFilePath ?? kerberosFilePath ?? warning != nil }

    /// Has the Kerberos library read the same krb5.conf as Java, unless `KRB5_CONFIG` names one.
    package func useKerberosFile() {
        if let kerberosFilePath { ProcessEnvironment.setDefault("KRB5_CONFIG", to: kerberosFilePath) }
    }

    /// The modules of each section of a JAAS file.
    package static func sections(inFile path: String) throws -> [String: [JAASConfiguration]] {
        try JAASConfiguration.sections(inFile: SmallFile.text(path))
    }
}

extension ClientProperties {
    /// Adds the Kerberos entry of `KafkaClient` in Java's JAAS file, if the properties ask for SASL and have
    /// no login. The command would otherwise act with the tickets of kinit, and perhaps with other rights.
    package func withJavaOptions() throws(ClientError) -> ClientProperties {
        let options = JavaOptions(ProcessEnvironment.value(JavaOptions.variable) ?? "")
        options.useKerberosFile()
        let logins = ["sasl.jaas.config", "sasl.username", "sasl.kerberos.keytab", "sasl.kerberos.principal"]
        guard let path = options.loginFilePath,
            word("security.protocol")?.uppercased().hasPrefix("SASL") == true,
            logins.allSatisfy({ word($0) == nil }),
            ["sasl.mechanism", "sasl.mechanisms"].compactMap(word).allSatisfy({
                $0.uppercased() == LoginMechanism.kerberos.name
            })
        else { return self }
        let entry: JAASConfiguration?
        do {
            entry = try JavaOptions.sections(inFile: path)["KafkaClient"]?.first(where: \.isForKerberos)
        } catch {
            throw .configuration(
                setting: "the JAAS file in \(JavaOptions.variable)", value: path, reason: "\(error)")
        }
        guard let entry else { return self }
        let text = JAASConfiguration.text(module: entry.module, options: Array(entry.options))
        return ClientProperties(values.merging(["sasl.jaas.config": text]) { $1 })
    }
}
