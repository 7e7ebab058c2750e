public import KafkaProtocol
public import Security

/// The second principal of a client whose certificate has two spellings. Earlier releases skip the field.
///
/// | in | the regular field has | this field has |
/// | --- | --- | --- |
/// | DelegationTokenRecord | the owner | the owner's former spelling |
/// | the principal of an Envelope | the former spelling, which earlier releases expect | the principal |
extension OtherPrincipalField {
    /// No field for nil.
    public static func make(_ principal: Principal?) -> [UnknownTaggedField] {
        principal.map { [make(text: $0.description)] } ?? []
    }

    /// Nil if there is no such field.
    public static func read(_ fields: [UnknownTaggedField]) -> Principal? {
        text(in: fields).flatMap { Principal($0) }
    }
}
