import java.util.List;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.errors.GroupAuthorizationException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/** Clients on listeners with TLS and SASL. */
final class Access {
    /** Writes and reads records of several TLS records each, for longer than a SASL session of the tests. */
    static void exchange() throws Exception {
        var partitions = Scenario.createTopic("secrets", 1);
        var value = "x".repeat(100_000);
        try (var producer = Scenario.producer()) {
            for (int count = 0; count < 10; count++) {
                producer.send(new ProducerRecord<>("secrets", value)).get();
                Thread.sleep(300);
            }
        }
        var found = Scenario.values(Scenario.readAll(partitions));
        Scenario.expectEqual("intact records", 10L, found.stream().filter(value::equals).count());
    }

    private static String[] login(String user, String password, String options) {
        return new String[] {
            "sasl.mechanism=SCRAM-SHA-512",
            "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"" + user
                    + "\" password=\"" + password + "\" " + options + ";",
            "group.id=forbidden"
        };
    }

    /** A super user adds a user and its ACL. That user and its delegation token may do this and no more. */
    static void permissions() throws Exception {
        var alice = login("alice", "wonder", "");
        var partitions = Scenario.createTopic("shop.orders", 1);
        Scenario.createTopic("salaries", 1);
        var binding = new AclBinding(
                new ResourcePattern(ResourceType.TOPIC, "shop.", PatternType.PREFIXED),
                new AccessControlEntry("User:alice", "*", AclOperation.WRITE, AclPermissionType.ALLOW));
        try (var admin = Scenario.admin()) {
            var credential = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
            admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion("alice", credential, "wonder")))
                    .all().get();
            var user = admin.describeUserScramCredentials(List.of("alice")).description("alice").get();
            Scenario.expectEqual("credentials", List.of(credential), user.credentialInfos());
            admin.createAcls(List.of(binding)).all().get();
            Scenario.expectEqual(
                    "ACLs", List.of(binding), List.copyOf(admin.describeAcls(AclBindingFilter.ANY).values().get()));

            try (var wrong = Scenario.admin(login("alice", "blunder", ""))) {
                Scenario.expectError(SaslAuthenticationException.class, () -> wrong.listTopics().names().get());
            }
            writeAsAlice(alice);
            try (var own = Scenario.admin(alice)) {
                var token = own.createDelegationToken().delegationToken().get();
                writeAsAlice(login(token.tokenInfo().tokenId(), token.hmacAsBase64String(), "tokenauth=\"true\""));
            }
            try (var consumer = Scenario.consumer(alice)) {
                consumer.subscribe(List.of("shop.orders"));
                Scenario.expectError(GroupAuthorizationException.class, () -> consumer.poll(Scenario.PATIENCE));
            }
            Scenario.expectEqual(
                    "deleted ACLs", List.of(binding),
                    List.copyOf(admin.deleteAcls(List.of(binding.toFilter())).all().get()));
        }
        Scenario.expectEqual("records", 2, Scenario.readAll(partitions).size());
    }

    private static void writeAsAlice(String[] login) throws Exception {
        try (var producer = Scenario.producer(login)) {
            producer.send(new ProducerRecord<>("shop.orders", "allowed")).get();
            Scenario.expectError(
                    TopicAuthorizationException.class,
                    () -> producer.send(new ProducerRecord<>("salaries", "denied")).get());
        }
    }
}
