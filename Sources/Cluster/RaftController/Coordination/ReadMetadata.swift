public import ClusterMetadata

/// A linearizable read of the metadata: the result includes every change that any node acknowledged before
/// the read began.
public struct ReadMetadata<Answer: Sendable>: ControllerCommand {
    private let read: @Sendable (MetadataImage) throws(CommandRefusal) -> Answer

    public var isLinearizable: Bool { true }

    public init(_ read: @escaping @Sendable (MetadataImage) throws(CommandRefusal) -> Answer) {
        self.read = read
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Answer> {
        Decision(try read(image))
    }
}
