import Testing
import TextFormats

struct URLPartsTests {
    @Test("a URL is split as it was written, and a password may contain slashes and at signs")
    func parts() throws {
        let url = try #require(URLParts("HTTPS://me:a/b@c@host:8081//x%2Fy/"))
        #expect(url.scheme == "HTTPS" && url.isWebInAnyCase && !url.isWeb)
        #expect(url.login == "me:a/b@c")
        #expect(url.location == "host:8081//x%2Fy/")
        let bucket = try #require(URLParts("s3://bucket//a/b/"))
        #expect(bucket.segments == ["bucket", "a", "b"])
        #expect(bucket.login == nil && bucket.location == bucket.rest && !bucket.isWebInAnyCase)
    }

    @Test("paths are no URLs", arguments: ["", "backups", "/a/s3://b", "a-b://c", "file:/a", "http:host"])
    func paths(text: String) { #expect(URLParts(text) == nil) }

    @Test("a plain web address has a host, and no part that could hold a secret or end a request line")
    func plainAddresses() {
        for text in ["http://host", "https://[::1]:4318/otlp/"] {
            #expect(URLParts(text)?.isPlainWebAddress == true, "\(text)")
        }
        for text in [
            "http://", "http:///", "ftp://host", "HTTP://host", "http://me:secret@host", "http://host/?sig=1",
            "http://host#a", "http://host/a b", "http://host\r\n", "http://me@\u{301}host",
        ] { #expect(URLParts(text)?.isPlainWebAddress == false, "\(text)") }
    }
}
