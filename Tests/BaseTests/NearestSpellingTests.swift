import Base
import Testing
import TextFormats

@Suite struct NearestSpellingTests {
    @Test("a misspelt word finds the nearest known one, a strange one finds none")
    func nearest() {
        let known = ["append", "read", "recover"]
        #expect(nearestSpelling(to: "appned", among: known) == "append")
        #expect(nearestSpelling(to: "Recovr", among: known) == "recover")
        #expect(nearestSpelling(to: "rec", among: known) == "recover")
        #expect(nearestSpelling(to: "compaction", among: known) == nil)
        #expect(nearestSpelling(to: "x", among: known) == nil)
        #expect(nearestSpelling(to: "", among: known) == nil)
    }
}
