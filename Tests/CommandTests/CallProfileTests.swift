import Testing

@testable import BenchProgram

@Suite("Profiles of callgrind")
struct CallProfileTests {
    @Test("a profile names a function once, and later by its number")
    func profile() {
        let profile = CallProfile(
            parsing: """
                version: 1
                fn=(1) main
                0 10
                cfn=(7) swift_retain
                calls=3 0
                0 30
                cfn=(8) malloc
                calls=1 0
                0 90
                fn=(7)
                0 30
                cfn=(9) swift_release'2
                calls=2 0
                0 5
                cfn=(8)
                calls=4 0
                0 5
                cfn=(10) swift_beginAccess
                calls=6 0
                totals: 1234
                """)
        #expect(profile.instructions == 1234 && profile.allocations == 5)
        #expect(profile.references == 5 && profile.accessChecks == 6)
    }
}
