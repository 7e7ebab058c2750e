internal import CommandLineKit

/// Options of Kafka's command-line tools that `dmq` does not have, and what to write instead.
public enum KafkaOptions {
    /// The message for an unknown option that is one of Kafka's; nil for other errors.
    public static func advice(_ error: any Error, command: String?) -> String? {
        guard case CommandLineError.unknownOption(let option, _) = error else { return nil }
        if command == "topic", ["--config", "--consumer.config", "--producer.config"].contains(option) {
            return "unknown option \(option); \(TopicCommand.propertiesHint)"
        }
        return advice[option].map { "unknown option \(option); \($0)" }
    }

    private static let advice = [
        "--list": "use dmq topic list, dmq group list or dmq config list",
        "--create": "use dmq topic create TOPIC", "--delete": "use dmq topic delete TOPIC",
        "--describe": "use dmq topic describe, dmq group describe or dmq config list",
        "--alter": "use dmq topic alter, dmq config set or dmq quota set",
        "--add-config": "use dmq config set KEY=VALUE",
        "--entity-type": "use --topic TOPIC or --broker ID, or dmq quota for users and clients",
        "--entity-name": "use --topic TOPIC or --broker ID, or dmq quota for users and clients",
        "--isolation-level": "use --committed or --uncommitted",
        "--include": "write a pattern as the topic: 'events-*'",
        "--whitelist": "write a pattern as the topic: 'events-*'",
        "--property": "use --format for printing, and --key-separator for writing",
        "--formatter-property": "use --format", "--reader-property": "use --key-separator",
        "--formatter": "use --format", "--timeout-ms": "use --exit, or --timeout 10s",
        "--compression-codec": "use --codec", "--request-required-acks": "use --acks",
        "--sync": "nothing is needed: records count as written when all in-sync replicas have them",
        "--reset-offsets": "use dmq group reset-offsets", "--by-duration": "use --to-time 5m",
        "--all-topics": "leave out --topic", "--all-groups": "name the groups",
        "--under-replicated-partitions": "use dmq cluster health",
        "--unavailable-partitions": "use dmq cluster health",
        "--offset-json-file": "use dmq topic trim", "--zookeeper": "use --bootstrap HOST:PORT",
        "--standalone": "nothing is needed: a node without controller.quorum.voters is its own voter",
        "--initial-controllers": "use --set controller.quorum.voters=ID@HOST:PORT,... and --directory-id",
        "--allow-principal": "use dmq acl add USER OPERATION RESOURCE",
        "--deny-principal": "use dmq acl add USER OPERATION RESOURCE --deny",
        "--command-config": "use --config for user and password; other settings are options",
        "--consumer-property": "use -X for user and password; other settings are options",
        "--producer-property": "use -X for user and password; other settings are options",
        "--consumer.config": "use --config for user and password; other settings are options",
        "--producer.config": "use --config for user and password; other settings are options",
    ]
}
