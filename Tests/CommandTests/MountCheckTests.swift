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

    @Test("a shared file system is named, unless a local one is mounted in it or over it")
    func sharedFileSystems() {
        let table = MountTable(
            """
            share / 9p rw,trans=virtio 0 0
            /dev/vdb /local ext4 rw 0 0
            server:/ /hidden nfs4 rw 0 0
            /dev/vdc /hidden xfs rw 0 0
            """)
        let warnings = DataPlaces.fileSystemWarnings(["/local/dmq", "/hidden/dmq", "/localized"], table)
        #expect(warnings.count == 1 && warnings[0].hasPrefix("/localized is on the file system 9p"))
    }
}
