// The format of a record in the metadata log, the same as in Kafka. The key is null. The value consists of:
//
//   field          encoding
//   frameVersion   unsigned varint, always 1
//   type           unsigned varint: the type of the message (MetadataRecordType)
//   version        unsigned varint: the version of the message
//   message        the rest of the value, in the Kafka protocol's flexible encoding
//
// The CRC of the batch covers the value. A value is valid if its frame version, type and version are known
// and no bytes follow the message. Control records have a key, and do not use this format.

internal import Base
public import KafkaProtocol
public import RecordFormat

/// The reason why a metadata record cannot be decoded or encoded.
public enum MetadataRecordError: Error, Hashable, Sendable, CustomStringConvertible {
    case missingValue
    /// The varints before the message (frame version, type, version) are truncated or invalid.
    case malformedFrame(ByteReaderError)
    case unknownFrameVersion(UInt32)
    /// A record type from a newer release. It is an error because skipping it could lose metadata.
    case unknownType(UInt32)
    case unknownVersion(MetadataRecordType, version: UInt32)
    case malformedMessage(MetadataRecordType, ProtocolError)

    /// The advice that ends the error message for a record of unknown type or version. Such a record points
    /// to newer software, not to a damaged disk.
    private static let remedy =
        "a newer release of dmq or Kafka wrote it, so upgrade this node to a release that knows it"

    public var description: String {
        switch self {
        case .missingValue: "the metadata record has no value"
        case .malformedFrame(let error): "the start of the metadata record is damaged: \(error)"
        case .unknownFrameVersion(let version):
            "frame version \(version) of a metadata record is not known, only 1 is; \(Self.remedy)"
        case .unknownType(let number): "metadata records of type \(number) are not known; \(Self.remedy)"
        case .unknownVersion(let type, let version):
            "version \(version) of the \(type) record is not known; \(Self.remedy)"
        case .malformedMessage(let type, let error): "the \(type) record cannot be used: \(error)"
        }
    }
}

extension MetadataRecord {
    static let frameVersion: UInt32 = 1

    /// Decodes the value of a record of the metadata log. Not for control records.
    public init(decoding value: RawSpan?) throws(MetadataRecordError) {
        guard let value else { throw .missingValue }
        var reader = ByteReader(value)
        let number: UInt32
        let version: UInt32
        do {
            let frameVersion = try reader.readUnsignedVarint()
            if frameVersion != Self.frameVersion {
                throw MetadataRecordError.unknownFrameVersion(frameVersion)
            }
            number = try reader.readUnsignedVarint()
            version = try reader.readUnsignedVarint()
        } catch let error as ByteReaderError {
            throw .malformedFrame(error)
        } catch let error as MetadataRecordError {
            throw error
        } catch {
            invariantFailed("an error of an unknown kind: \(error)")
        }
        guard let known = Int16(exactly: number), let type = MetadataRecordType(rawValue: known) else {
            throw .unknownType(number)
        }
        guard let messageVersion = Int16(exactly: version) else {
            throw .unknownVersion(type, version: version)
        }
        do {
            self = try Self.message(type, value, version: messageVersion, from: reader.position)
        } catch {
            if case .unsupportedVersion = error.reason { throw .unknownVersion(type, version: version) }
            throw .malformedMessage(type, error)
        }
    }

    private static func message(
        _ type: MetadataRecordType, _ bytes: RawSpan, version: Int16, from start: Int
    ) throws(ProtocolError) -> MetadataRecord {
        switch type {
        case .registerBroker: .registerBroker(try read(bytes, version, start))
        case .unregisterBroker: .unregisterBroker(try read(bytes, version, start))
        case .topic: .topic(try read(bytes, version, start))
        case .partition: .partition(try read(bytes, version, start))
        case .configuration: .configuration(try read(bytes, version, start))
        case .partitionChange: .partitionChange(try read(bytes, version, start))
        case .fenceBroker: .fenceBroker(try read(bytes, version, start))
        case .unfenceBroker: .unfenceBroker(try read(bytes, version, start))
        case .removeTopic: .removeTopic(try read(bytes, version, start))
        case .delegationToken: .delegationToken(try read(bytes, version, start))
        case .userScramCredential: .userScramCredential(try read(bytes, version, start))
        case .featureLevel: .featureLevel(try read(bytes, version, start))
        case .clientQuota: .clientQuota(try read(bytes, version, start))
        case .producerIDs: .producerIDs(try read(bytes, version, start))
        case .brokerRegistrationChange: .brokerRegistrationChange(try read(bytes, version, start))
        case .accessControlEntry: .accessControlEntry(try read(bytes, version, start))
        case .removeAccessControlEntry: .removeAccessControlEntry(try read(bytes, version, start))
        case .noOperation: .noOperation(try read(bytes, version, start))
        case .zooKeeperMigration: .zooKeeperMigration(try read(bytes, version, start))
        case .removeUserScramCredential: .removeUserScramCredential(try read(bytes, version, start))
        case .beginTransaction: .beginTransaction(try read(bytes, version, start))
        case .endTransaction: .endTransaction(try read(bytes, version, start))
        case .abortTransaction: .abortTransaction(try read(bytes, version, start))
        case .removeDelegationToken: .removeDelegationToken(try read(bytes, version, start))
        case .registerController: .registerController(try read(bytes, version, start))
        case .clearEligibleLeaders: .clearEligibleLeaders(try read(bytes, version, start))
        case .unregisterController: .unregisterController(try read(bytes, version, start))
        }
    }

    private static func read<Body: Message>(
        _ bytes: RawSpan, _ version: Int16, _ start: Int
    ) throws(ProtocolError) -> Body {
        try Body(decoding: bytes, version: version, from: start)
    }

    /// Encodes the record's value, in the message version that `metadataVersion` prescribes.
    ///
    /// - Throws: if that message version cannot represent a field of the record.
    public func encoded(_ metadataVersion: MetadataVersion) throws(MetadataRecordError) -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        let version = metadataVersion.version(of: self)
        writer.writeUnsignedVarint(Self.frameVersion)
        writer.writeUnsignedVarint(UInt32(type.rawValue))
        writer.writeUnsignedVarint(UInt32(version))
        do {
            writer.write(try message.encoded(version: version))
        } catch {
            throw .malformedMessage(type, error)
        }
        return writer.bytes
    }
}
