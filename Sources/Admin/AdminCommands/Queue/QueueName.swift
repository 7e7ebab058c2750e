internal import ClusterTools
internal import CommandLineKit

extension CommandArguments {
    static let queueName = CommandArguments("GROUP", count: 1...1, "the queue: the ID of its share group")
}

extension CommandFailure {
    static func noQueue(_ name: String) -> CommandFailure {
        CommandFailure("there is no queue \(name); dmq queue list shows the queues")
    }
}
