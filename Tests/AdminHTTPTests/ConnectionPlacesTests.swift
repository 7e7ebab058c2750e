import Testing

@testable import AdminHTTP

@Suite("Which HTTP connections are served")
struct ConnectionPlacesTests {
    private let reserveCount = ConnectionPlaces<Int>.reserveCount

    @Test("A connection beyond the limit is in the reserve until a place is free")
    func reserve() {
        var places = ConnectionPlaces<Int>(limit: 1)
        let admissions = [0, 1].map { places.admit($0) { _ in true } }
        #expect(admissions == [.admitted, .admitted])
        let before = [0, 1].map { places.claimRegularPlace($0) }
        places.remove(0)
        let after = places.claimRegularPlace(1)
        #expect(before == [true, false] && after)
    }

    @Test("A full reserve closes its oldest connection that is not being worked on, and stays bounded")
    func full() {
        var places = ConnectionPlaces<Int>(limit: 1)
        for id in 0...reserveCount { _ = places.admit(id) { _ in true } }
        let first = places.admit(1000) { $0 != 1 }
        let busy = places.admit(1001) { _ in false }
        #expect(first == .replacing(2) && busy == .refused)
        let more = (2000..<3000).map { places.admit($0) { _ in true } }
        #expect(more.count { $0 != .refused } == reserveCount - 1)
        places.remove(2)
        let again = places.admit(4000) { _ in true }
        #expect(again != .refused)
    }
}
