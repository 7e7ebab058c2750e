import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import org.apache.kafka.clients.admin.Admin;

/** Prints what a broker has stored of a streams group, in a fixed order. Arguments: address and group. */
public final class DescribeGroup {
    public static void main(String[] arguments) throws Exception {
        var name = arguments[1];
        try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", arguments[0]))) {
            var group = admin.describeStreamsGroups(List.of(name)).all().get().get(name);
            var facts = new TreeSet<String>();
            facts.add("epochs " + group.groupEpoch() + " " + group.targetAssignmentEpoch());
            for (var part : group.subtopologies()) {
                var topics = new TreeSet<>(part.sourceTopics());
                topics.addAll(part.repartitionSinkTopics());
                topics.addAll(part.repartitionSourceTopics().keySet());
                topics.addAll(part.stateChangelogTopics().keySet());
                facts.add("subtopology " + part.subtopologyId() + " " + topics);
            }
            for (var member : group.members()) {
                var id = "member " + member.memberId();
                facts.add(id + " epoch " + member.memberEpoch() + " process " + member.processId());
                var assignment = member.assignment();
                var roles = Map.of("active", assignment.activeTasks(), "standby", assignment.standbyTasks());
                roles.forEach((role, tasks) -> {
                    var sorted = new TreeMap<String, TreeSet<Integer>>();
                    tasks.forEach(some -> sorted.put(some.subtopologyId(), new TreeSet<>(some.partitions())));
                    facts.add(id + " " + role + " " + sorted);
                });
            }
            facts.forEach(fact -> System.out.println("fact: " + fact));
        }
    }
}
