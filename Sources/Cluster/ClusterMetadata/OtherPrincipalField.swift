public import KafkaProtocol
public import Security

/// A tagged field that holds a second spelling of a client's principal, as `User:name` in UTF-8. Kafka and
/// earlier dmq releases skip the field.
///
/// A principal from a TLS certificate can have two spellings: dmq now spells the subject as Kafka does, but
/// earlier releases spelled it as OpenSSL does. The field occurs in two places:
///
/// - In a DelegationTokenRecord, the regular field has the owner in Kafka's spelling, and this field has
///   OpenSSL's spelling.
/// - In the principal of an Envelope request, the regular field has OpenSSL's spelling, because earlier
///   releases expect it. This field has Kafka's spelling.
extension OtherPrincipalField {
    /// Encodes the principal as a tagged field. Returns no field if `principal` is nil.
    public static func make(_ principal: Principal?) -> [UnknownTaggedField] {
        principal.map { [make(text: $0.description)] } ?? []
    }

    /// Decodes the principal from tagged fields; nil if the field is absent.
    public static func read(_ fields: [UnknownTaggedField]) -> Principal? {
        text(in: fields).flatMap { Principal($0) }
    }
}
