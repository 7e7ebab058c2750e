extension Finding.Code {
    public static let keytabUnusable = Self("keytab-unusable")
    public static let ticketNotRenewed = Self("ticket-not-renewed")
}

/// Findings about a node's keytabs and tickets.
extension Finding {
    /// A listener cannot check tickets, because of its keytab or krb5.conf.
    public static func ofKeytab(listener: String, node: Int32, reason: String) -> Finding {
        Finding(
            .keytabUnusable, .broken, .broker,
            "new logins with Kerberos fail on listener \(listener) of node \(node): \(reason)",
            remedy: "put the keytab or krb5.conf back; the node needs no restart", nodes: [node])
    }

    /// Open connections go on, but one that ends after its ticket cannot be opened again.
    public static func ofTicket(node: Int32, reason: String) -> Finding {
        Finding(
            .ticketNotRenewed, .atRisk, .broker,
            "node \(node) gets no new Kerberos ticket for other nodes: \(reason)",
            remedy: "check the KDC and the keytab, and restart no node until then", nodes: [node])
    }
}
