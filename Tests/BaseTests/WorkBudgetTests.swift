import Base
import Testing

@Suite struct WorkBudgetTests {
    @Test(
        "either limit spends the budget, and renewing forgives an excess",
        arguments: [(1, 0), (0, 1), (50, 500)] as [(Int, UInt64)])
    func limits(units: Int, nanoseconds: UInt64) {
        var budget = WorkBudget(units: 10, nanoseconds: 100)
        for _ in 0..<2 {
            budget.spend(9, nanoseconds: 99)
            #expect(!budget.isSpent)
            budget.spend(units, nanoseconds: nanoseconds)
            #expect(budget.isSpent)
            #expect(budget.spentUnits == 9 + units)
            #expect(budget.remainingUnits == (units == 0 ? 1 : 0))
            budget.renew()
        }
    }
}
