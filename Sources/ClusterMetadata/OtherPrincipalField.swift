public import KafkaProtocol
public import Security

/// A tagged field of dmq's own, which Kafka and earlier releases skip: the second principal of a client whose
/// certificate has two spellings, as `User:name` in UTF-8.
///
/// | in | the regular field has | this field has |
/// | --- | --- | --- |
/// | DelegationTokenRecord | the owner | the owner's former spelling |
/// | the principal of an Envelope | the former spelling, which earlier releases expect | the principal |
public enum OtherPrincipalField {
    private static let tag: UInt32 = 10_000

    /// No field for nil.
    public static func make(_ principal: Principal?) -> [UnknownTaggedField] {
        principal.map { [UnknownTaggedField(tag: tag, bytes: Array($0.description.utf8))] } ?? []
    }

    /// Nil if there is no such field.
    public static func read(_ fields: [UnknownTaggedField]) -> Principal? {
        fields.first { $0.tag == tag }.flatMap { Principal(String(decoding: $0.bytes, as: UTF8.self)) }
    }
}
