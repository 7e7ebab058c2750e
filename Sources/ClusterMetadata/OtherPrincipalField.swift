public import KafkaProtocol
public import Security

/// A dmq-specific tagged field with the second principal of a client, as `User:name` in UTF-8. A
/// certificate's subject can have two spellings: Kafka's, and the former one (OpenSSL's) that earlier
/// releases used. Kafka and earlier releases skip the field.
///
/// | in | the regular field has | this field has |
/// | --- | --- | --- |
/// | DelegationTokenRecord | the owner | the owner's former spelling |
/// | the principal of an Envelope | the former spelling, which earlier releases expect | the principal |
public enum OtherPrincipalField {
    private static let tag: UInt32 = 10_000

    /// Encodes the principal as a tagged field. Returns no field if `principal` is nil.
    public static func make(_ principal: Principal?) -> [UnknownTaggedField] {
        principal.map { [UnknownTaggedField(tag: tag, bytes: Array($0.description.utf8))] } ?? []
    }

    /// Decodes the principal from tagged fields; nil if the field is absent.
    public static func read(_ fields: [UnknownTaggedField]) -> Principal? {
        fields.first { $0.tag == tag }.flatMap { Principal(String(decoding: $0.bytes, as: UTF8.self)) }
    }
}
