internal import CommandLineKit
import DMQClient

/// What users of rpk and kubectl type. A command that means the same in dmq is accepted. One whose arguments
/// or effects differ is refused with dmq's spelling, so that a habit never changes something else.
public enum RpkHabits {
    private static let synonyms = [
        "topic produce": "produce", "topic consume": "consume", "topic ls": "topic list",
        "group ls": "group list", "cluster metadata": "cluster info", "cluster status": "cluster info",
        "cluster-info": "cluster info", "security user": "user", "acl user": "user", "security acl": "acl",
        "cluster txn": "transactions", "cluster logdirs describe": "log-dirs",
        "redpanda admin brokers list": "broker list", "generate shell-completion": "completion",
        "profile ls": "profile list", "profile print": "profile show", "profile clear": "profile use --none",
        "config get-contexts": "profile list", "config use-context": "profile use",
    ]

    private static let commands = [
        "group seek": "group reset-offsets GROUP --execute with --to-earliest, --to-time or --from-file",
        "debug bundle": "cluster bundle",
        "group offset-delete": "group delete-offsets",
        "topic add-partitions": "topic alter TOPIC --partitions TOTAL",
        "topic alter-config": "topic alter TOPIC --config KEY=VALUE",
        "topic trim-prefix": "topic trim TOPIC --before-offset OFFSET",
        "topic describe-storage": "topic describe",
        "cluster config": "config list, get or set with --broker all", "cluster logdirs": "log-dirs",
        "cluster maintenance": "broker cordon or dmq broker drain", "cluster partitions": "cluster balance",
        "cluster quotas": "quota", "user create": "user add", "user delete": "user remove",
        "user update": "user set-password", "acl create": "acl add USER OPERATION RESOURCE",
        "acl delete": "acl remove", "container": "up", "redpanda start": "server", "redpanda admin": "broker",
        "profile current": "profile show", "profile edit": "profile set",
        "config current-context": "profile show", "config set-context": "profile set",
        "registry": "schema",
    ]

    private static let login = "dmq profile create NAME --bootstrap HOST:PORT --user USER, or --config FILE"
    private static let tls = "-X security.protocol=SSL, or SASL_SSL with a user"
    private static let options = [
        "--user": login, "--password": login, "--sasl-mechanism": "-X sasl.mechanism=NAME",
        "--tls-enabled": tls, "--tls-truststore": "-X ssl.ca.location=FILE",
        "--tls-cert": "-X ssl.certificate.location=FILE", "--tls-key": "-X ssl.key.location=FILE",
        "--regex": "a pattern as the topic: 'events-*'", "--topic-config": "--config KEY=VALUE",
    ]

    private static let propertySynonyms = [
        "brokers": "bootstrap.servers", "user": "sasl.username", "pass": "sasl.password",
    ]
    /// With rpk these turn TLS on. Renaming them would send a password in plain text.
    private static let tlsProperties = [
        "tls.enabled": "", "tls.ca": "ssl.ca.location", "tls.cert": "ssl.certificate.location",
        "tls.key": "ssl.key.location",
        "tls.insecure_skip_verify": "enable.ssl.certificate.verification=false",
    ]

    /// A command line in dmq's spelling. One that dmq understands as it is stays unchanged.
    public static func translate(_ arguments: [String]) -> [String] {
        let (words, moved, rest) = split(arguments)
        let synonym = entry(of: words, in: synonyms)
        guard !words.isEmpty, synonym != nil || arguments.first != words.first else { return arguments }
        let command = synonym?.text.split(separator: " ").map(String.init) ?? []
        return command + words.dropFirst(synonym?.wordCount ?? 0) + moved + rest
    }

    /// The message for an unknown command or option that is one of rpk's; nil for other errors.
    public static func advice(_ error: any Error, arguments: [String]) -> String? {
        switch error {
        case CommandLineError.unknownSubcommand(let name, _, _):
            entry(of: split(arguments).words, in: commands).map {
                "unknown command \"\(name)\"; use dmq \($0.text)"
            }
        case CommandLineError.unknownOption(let option, nil):
            options[option].map { "unknown option \(option); use \($0)" }
        default: nil
        }
    }

    /// The value of `-X` with Kafka's name for the property.
    static func property(_ pair: String) throws(ClientError) -> String {
        let name = String(pair.prefix { $0 != "=" })
        if let other = tlsProperties[name] {
            throw .configuration(
                setting: "a client property", value: name,
                reason: "use " + (other.isEmpty ? tls : "\(other) with \(tls)"))
        }
        return propertySynonyms[name].map { $0 + pair.dropFirst(name.count) } ?? pair
    }

    /// Separates the first words from the options between them that choose a cluster, as in
    /// `--profile prod topic list`. The rest begins with the first other option.
    private static func split(_ arguments: [String]) -> (words: [String], moved: [String], rest: [String]) {
        let names =
            ["-b", "-X", "--bootstrap", "--profile", "--context"]
            + ClientOptions.bootstrapAliases.map { "--" + $0 }
        var words: [String] = []
        var moved: [String] = []
        var rest = arguments[...]
        while let word = rest.first {
            if !word.hasPrefix("-") {
                words.append(rest.removeFirst())
                continue
            }
            guard names.contains(String(word.prefix { $0 != "=" })) else { break }
            let count = word.contains("=") ? 1 : 2
            moved += rest.prefix(count)
            rest = rest.dropFirst(count)
        }
        return (words, moved, Array(rest))
    }

    /// The entry for the longest beginning of a command.
    private static func entry(of words: [String], in table: [String: String]) -> (
        wordCount: Int, text: String
    )? {
        for count in (0...min(words.count, 4)).reversed() {
            if let text = table[words.prefix(count).joined(separator: " ")] { return (count, text) }
        }
        return nil
    }
}
