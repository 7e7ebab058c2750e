package import ClusterTools
package import CommandLineKit

extension CommandArguments {
    package static let queueName = CommandArguments(
        "GROUP", count: 1...1, "the queue: the ID of its share group")
}

extension CommandFailure {
    package static func noQueue(_ name: String) -> CommandFailure {
        CommandFailure("there is no queue \(name); dmq queue list shows the queues")
    }
}
