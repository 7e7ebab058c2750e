import ObjectStore

/// The XML of an object store.
let storeFuzzers: [Fuzzer] = [
    Fuzzer(name: "bucket-listing", seeds: { [Array(listing.utf8)] }) { input in
        let page = ObjectPage(listing: input, below: "p/")
        if input == Array(listing.utf8), page?.objects.first?.key != "a&b" {
            throw FuzzFailure("a good listing was misread")
        }
        if page?.objects.contains(where: { $0.byteCount < 0 }) == true {
            throw FuzzFailure("a size below zero was taken")
        }
    }
]

private let listing = """
    <?xml version="1.0"?><ListBucketResult><IsTruncated>true</IsTruncated>
    <NextContinuationToken>t</NextContinuationToken><Contents><Key>p/a&amp;b</Key><Size>12</Size>
    <LastModified>2026-01-31T23:59:59.000Z</LastModified></Contents></ListBucketResult>
    """
