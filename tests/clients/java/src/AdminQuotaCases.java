import static org.apache.kafka.common.quota.ClientQuotaFilterComponent.ofDefaultEntity;
import static org.apache.kafka.common.quota.ClientQuotaFilterComponent.ofEntity;
import static org.apache.kafka.common.quota.ClientQuotaFilterComponent.ofEntityType;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterClientQuotasOptions;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaAlteration.Op;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/** AlterClientQuotas and DescribeClientQuotas. No quota applies to a client of any driver. */
final class AdminQuotaCases {
    private static final String PRODUCE = "producer_byte_rate";
    private static final String TIME = "request_percentage";
    private static final String CONNECTIONS = "connection_creation_rate";
    private static final ClientQuotaEntity ALICE = entity("user", "java-alice");
    private static final ClientQuotaEntity ADDRESS = entity("ip", "127.0.0.77");
    private static final List<ClientQuotaEntity> CLIENTS = List.of(ALICE, entity("user", "java-alice", "client-id", null),
        entity("user", null, "client-id", "java-limited"), entity("client-id", "java-limited"));

    private AdminQuotaCases() {
    }

    static void run() throws Exception {
        try (Admin admin = Brokers.admin()) {
            Outcome.section("quotas.refusals", () -> refusals(admin));
            Outcome.section("quotas.filters", () -> filters(admin));
        }
    }

    private static void refusals(Admin admin) {
        alter(admin, "no-entity", entity(), new Op(PRODUCE, 1.0));
        alter(admin, "unknown-type", entity("group", "a"), new Op(PRODUCE, 1.0));
        alter(admin, "empty-name", entity("user", ""), new Op(PRODUCE, 1.0));
        alter(admin, "address-and-user", entity("ip", "127.0.0.77", "user", "java-alice"), new Op(CONNECTIONS, 1.0));
        alter(admin, "key-of-users", ADDRESS, new Op(PRODUCE, 1.0));
        alter(admin, "key-of-addresses", ALICE, new Op(CONNECTIONS, 1.0));
        alter(admin, "zero", ALICE, new Op(TIME, 0.0));
        alter(admin, "fraction", ALICE, new Op(PRODUCE, 1.5));
        alter(admin, "beyond-long", ALICE, new Op(PRODUCE, 1e19));
        alter(admin, "beyond-int", ADDRESS, new Op(CONNECTIONS, 3e9));
        alter(admin, "key-twice", ALICE, new Op(PRODUCE, 1.0), new Op(PRODUCE, 2.0));
        alter(admin, "remove-unknown", ALICE, new Op("no_such_quota", null));
        Outcome.of("quotas.alter.validate-only", () -> admin.alterClientQuotas(
            List.of(new ClientQuotaAlteration(entity("user", "java-bob"), List.of(new Op(PRODUCE, 1.0)))),
            new AlterClientQuotasOptions().validateOnly(true)).all().get());
        describe(admin, "empty-type", ClientQuotaFilter.contains(List.of(ofEntityType(""))));
        describe(admin, "unknown-type", ClientQuotaFilter.contains(List.of(ofEntityType("group"))));
        describe(admin, "type-twice", ClientQuotaFilter.contains(List.of(ofEntityType("user"), ofDefaultEntity("user"))));
        describe(admin, "address-and-user", ClientQuotaFilter.contains(List.of(ofEntityType("ip"), ofEntityType("user"))));
    }

    private static void filters(Admin admin) throws Exception {
        for (int at = 0; at < CLIENTS.size(); at++) {
            alter(admin, "set." + at, CLIENTS.get(at), new Op(PRODUCE, 1024.0 + at), new Op(TIME, 12.5));
        }
        alter(admin, "set.address", ADDRESS, new Op(CONNECTIONS, 20.0));
        describe(admin, "all", CLIENTS.size() + 1, ClientQuotaFilter.all());
        describe(admin, "users", 3, ClientQuotaFilter.contains(List.of(ofEntityType("user"))));
        describe(admin, "users-alone", 1, ClientQuotaFilter.containsOnly(List.of(ofEntityType("user"))));
        describe(admin, "default-user", 1, ClientQuotaFilter.contains(List.of(ofDefaultEntity("user"))));
        describe(admin, "pair", 1, ClientQuotaFilter.containsOnly(List.of(ofEntity("user", "java-alice"), ofDefaultEntity("client-id"))));
        describe(admin, "address", 1, ClientQuotaFilter.contains(List.of(ofEntity("ip", "127.0.0.77"))));
        for (int at = 0; at < CLIENTS.size(); at++) {
            alter(admin, "remove." + at, CLIENTS.get(at), new Op(PRODUCE, null), new Op(TIME, null));
        }
        alter(admin, "remove.address", ADDRESS, new Op(CONNECTIONS, null));
        describe(admin, "none", 0, ClientQuotaFilter.all());
    }

    private static void alter(Admin admin, String name, ClientQuotaEntity entity, Op... ops) {
        Outcome.of("quotas.alter." + name, () -> admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity, List.of(ops)))).all().get());
    }

    private static void describe(Admin admin, String name, ClientQuotaFilter filter) {
        Outcome.of("quotas.describe." + name, () -> found(admin, filter));
    }

    /** Describes until `count` entities are found: a broker hears of a change after the controller has answered it. */
    private static void describe(Admin admin, String name, int count, ClientQuotaFilter filter) {
        Outcome.of("quotas.describe." + name, () -> {
            List<String> found = found(admin, filter);
            for (int attempt = 0; attempt < 500 && found.size() != count; attempt++) {
                Thread.sleep(20);
                found = found(admin, filter);
            }
            return found;
        });
    }

    private static List<String> found(Admin admin, ClientQuotaFilter filter) throws Exception {
        return admin.describeClientQuotas(filter).entities().get().entrySet().stream()
            .map(entry -> Outcome.sorted(entry.getKey().entries()) + " " + Outcome.sorted(entry.getValue())).sorted().toList();
    }

    /** An entity from types and names in turn. */
    private static ClientQuotaEntity entity(String... parts) {
        Map<String, String> names = new HashMap<>();
        for (int at = 0; at < parts.length; at += 2) {
            names.put(parts[at], parts[at + 1]);
        }
        return new ClientQuotaEntity(names);
    }
}
