internal import TextFormats

extension ObjectPage {
    /// Reads a response to ListObjectsV2; nil if it is malformed.
    /// - Parameter prefix: the beginning of all keys, which is removed.
    public init?(listing: [UInt8], below prefix: String) {
        guard let root = XMLTree.parse(listing), root.name == "ListBucketResult" else { return nil }
        var objects: [ListedObject] = []
        for entry in root.children where entry.name == "Contents" {
            guard let key = entry["Key"]?.text, key.hasPrefix(prefix),
                let size = Int64(entry["Size"]?.text ?? ""), size >= 0,
                let time = CalendarTime.milliseconds(entry["LastModified"]?.text ?? "")
            else { return nil }
            // Consoles create such objects to show empty folders.
            if key.hasSuffix("/") { continue }
            let rest = String(decoding: key.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
            objects.append(ListedObject(key: rest, byteCount: size, modifiedMilliseconds: time))
        }
        let isTruncated = root["IsTruncated"]?.text == "true"
        let token = root["NextContinuationToken"]?.text ?? ""
        if isTruncated && token.isEmpty { return nil }
        self.init(objects: objects, continuation: isTruncated ? token : nil)
    }
}
