import Testing

@testable import DMQProgram

@Suite("disks that are not mounted")
struct MountCheckTests {
    @Test("a log directory below a mount point of fstab needs that file system")
    func missingMount() {
        let table = """
            # /dev/old /var ext4 defaults 0 2
            UUID=1 / ext4 defaults 0 1
            /dev/vdb\t/var/lib/dmq/ xfs nofail 0 2
            /dev/vdc /data xfs nofail 0 2
            /swap none swap sw 0 0
            """
        func missing(_ path: String) -> String? {
            MountCheck.missingMount(
                of: path, table: MountTable(table), mounted: MountTable("/dev/vdc /data xfs rw 0 0"))
        }
        #expect(missing("/var/lib/dmq") == "/var/lib/dmq" && missing("/var/lib/dmq/one") == "/var/lib/dmq")
        #expect(missing("/var/lib/dmq2") == nil && missing("/data/dmq") == nil)
    }
}
