import java.nio.file.Files;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.security.token.delegation.DelegationToken;

/** The tools of Apache Kafka for users, ACLs and delegation tokens, with configuration files, as the life of one user. */
public final class SecurityTools extends ToolCalls {
    private static final Main CONFIGS = org.apache.kafka.tools.ConfigCommand::main;
    private static final Main ACLS = org.apache.kafka.tools.AclCommand::main;
    private static final Main TOKENS = org.apache.kafka.tools.DelegationTokenCommand::main;
    private static final Main TOPICS = org.apache.kafka.tools.TopicCommand::main;
    private static final String TOPIC = "tina-topic";
    private static final Login ADMIN = new Login("SASL_SSL").password("PLAIN", "admin", Login.secret("admin"));
    private static final Login TINA = new Login("SASL_SSL").password("SCRAM-SHA-512", "tina", Login.secret("tina"));
    private static final Login SAM = new Login("SASL_PLAINTEXT").password("SCRAM-SHA-256", "sam", Login.secret("sam"));
    private static Admin admin;

    private SecurityTools() {
    }

    public static void main(String[] arguments) {
        takeExits();
        try {
            admin = Admin.create(ADMIN.properties);
            users();
            acls();
            console();
            tokens();
            removal();
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    /** The arguments of a tool, which are separated by spaces, after those that make it log in. */
    private static String[] as(Login login, String arguments) throws Exception {
        Stream<String> first = Stream.of("--bootstrap-server", login.properties.getProperty("bootstrap.servers"), "--command-config", login.file());
        return Stream.concat(first, Stream.of(arguments.split(" "))).toArray(String[]::new);
    }

    /** Waits until the broker has applied a change that the controller has acknowledged. */
    private static void applied(Callable<Integer> count, int wanted) throws Exception {
        int[] seen = {count.call()};
        Outcome.until(wanted + " entries", () -> seen[0] == wanted, () -> seen[0] = count.call());
    }

    private static int credentials() throws Exception {
        var all = admin.describeUserScramCredentials().all().get();
        return all.containsKey("tina") ? all.get("tina").credentialInfos().size() : 0;
    }

    private static int aclsOfTina() throws Exception {
        var entries = new AccessControlEntryFilter("User:tina", null, AclOperation.ANY, AclPermissionType.ANY);
        return admin.describeAcls(new AclBindingFilter(ResourcePatternFilter.ANY, entries)).values().get().size();
    }

    private static List<DelegationToken> tokensOfTina() throws Exception {
        return admin.describeDelegationToken().delegationTokens().get().stream().filter(token -> token.tokenInfo().owner().getName().equals("tina")).toList();
    }

    /** Drops the line that repeats the arguments, and the text of a refusal, in which Apache Kafka prints its request object. */
    private static String errors(String line) {
        return line.contains("with args") ? null : line.replaceAll("(ClusterAuthorizationException).*", "$1");
    }

    private static void users() throws Exception {
        String alter = "--alter --entity-type users --entity-name tina --add-config ";
        String password = "password=" + Login.secret("tina") + "]";
        tool("kafka-configs.add", SecurityTools::errors, CONFIGS, as(ADMIN, alter + "SCRAM-SHA-512=[" + password));
        tool("kafka-configs.add another", SecurityTools::errors, CONFIGS, as(ADMIN, alter + "SCRAM-SHA-256=[iterations=8192," + password));
        tool("kafka-configs.few iterations", SecurityTools::errors, CONFIGS, as(ADMIN, alter + "SCRAM-SHA-256=[iterations=100," + password));
        tool("kafka-configs.many iterations", SecurityTools::errors, CONFIGS, as(ADMIN, alter + "SCRAM-SHA-256=[iterations=16385," + password));
        tool("kafka-configs.not allowed", SecurityTools::errors, CONFIGS, as(SAM, alter + "SCRAM-SHA-256=[" + password));
        applied(SecurityTools::credentials, 2);
        // The mechanisms come in any order.
        Plain sorted = line -> Outcome.sorted(List.of(line.split(" are |, ")));
        tool("kafka-configs.describe", sorted, CONFIGS, as(ADMIN, "--describe --entity-type users --entity-name tina"));
        Plain secrets = line -> line.matches(" *(delegation.token.secret.key|ssl.keystore.password|listener.name.sasl_ssl.plain.sasl.jaas.config)=.*") ? line : null;
        sortedTool("kafka-configs.secrets of the broker", secrets, CONFIGS, as(ADMIN, "--describe --entity-type brokers --entity-name 1 --all"));
    }

    private static void acls() throws Exception {
        String add = "--add --allow-principal User:tina ";
        tool("kafka-topics.not allowed", TOPICS, as(TINA, "--create --topic " + TOPIC));
        sortedTool("kafka-acls.producer", line -> line, ACLS, as(ADMIN, add + "--producer --topic tina- --transactional-id tina- --resource-pattern-type prefixed"));
        sortedTool("kafka-acls.consumer", line -> line, ACLS, as(ADMIN, add + "--consumer --topic " + TOPIC + " --group tina"));
        sortedTool("kafka-acls.deny", line -> line, ACLS, as(ADMIN, "--add --deny-principal User:tina --deny-host 127.0.0.1 --operation All --topic tina-secret"));
        applied(SecurityTools::aclsOfTina, 9);
        sortedTool("kafka-acls.again", line -> line, ACLS, as(ADMIN, add + "--operation Read --group tina"));
        sortedTool("kafka-acls.list", line -> line, ACLS, as(ADMIN, "--list --principal User:tina"));
        // Other drivers' ACLs for all topics match too.
        sortedTool("kafka-acls.match", line -> line.contains("tina") ? line : null, ACLS, as(ADMIN, "--list --topic " + TOPIC + " --resource-pattern-type match"));
        tool("kafka-acls.not allowed", SecurityTools::errors, ACLS, as(TINA, "--list"));
        tool("kafka-topics.create", TOPICS, as(TINA, "--create --topic " + TOPIC));
        tool("kafka-topics.denied", TOPICS, as(TINA, "--create --topic tina-secret"));
        applied(() -> admin.listTopics().names().get().contains(TOPIC) ? 1 : 0, 1);
        tool("kafka-topics.list", TOPICS, as(TINA, "--list"));
    }

    private static void console() throws Exception {
        Main consumer = org.apache.kafka.tools.consumer.ConsoleConsumer::main;
        tool("console-producer", "one\ntwo\n", line -> line, org.apache.kafka.tools.ConsoleProducer::main, as(TINA, "--topic " + TOPIC));
        tool("console-consumer", consumer, as(TINA, "--topic " + TOPIC + " --group tina --from-beginning --max-messages 2"));
        tool("console-consumer.another group", consumer, as(TINA, "--topic " + TOPIC + " --group others --max-messages 1"));
    }

    /** Replaces a token's id and HMAC, and dates; drops the lines that repeat an error. */
    private static String token(String line) {
        return line.matches("(Caused by|java.util.concurrent).*") ? null : line.replaceAll("[A-Za-z0-9+/]{86}==", "HMAC").replaceAll("(^|: )[A-Za-z0-9_-]{22}( |$)", "$1ID$2").replaceAll("[0-9-]{10}T[0-9:]{5}", "DATE");
    }

    private static void tokens() throws Exception {
        String create = "--create --max-life-time-period -1";
        tool("tokens.create", SecurityTools::token, TOKENS, as(TINA, create + " --renewer-principal User:sam"));
        applied(() -> tokensOfTina().size(), 1);
        DelegationToken token = tokensOfTina().get(0);
        String id = token.tokenInfo().tokenId();
        String hmac = token.hmacAsBase64String();
        Files.write(Login.FILES.resolve("secrets/delegation-token-" + id), token.hmac());
        for (String mechanism : List.of("SCRAM-SHA-256", "SCRAM-SHA-512")) {
            new Login("SASL_SSL").delegationToken(mechanism, id, hmac).accepted("tokens.login." + mechanism, TOPIC);
        }
        Login byToken = new Login("SASL_SSL").delegationToken("SCRAM-SHA-256", id, hmac);
        String wrong = Base64.getEncoder().encodeToString(new byte[64]);
        Outcome.line("tokens.wrong HMAC", new Login("SASL_SSL").delegationToken("SCRAM-SHA-256", id, wrong).refusal(TOPIC));
        Outcome.line("tokens.as a password", new Login("SASL_SSL").password("SCRAM-SHA-256", id, hmac).refusal(TOPIC));
        tool("tokens.create by a token", SecurityTools::token, TOKENS, as(byToken, create));
        tool("tokens.create for another", SecurityTools::token, TOKENS, as(SAM, create + " --owner-principal User:tina"));
        Login carol = new Login("SSL").certificate("carol");
        tool("tokens.create by a certificate", SecurityTools::token, TOKENS, as(carol, create));
        tool("tokens.describe", SecurityTools::token, TOKENS, as(TINA, "--describe --owner-principal User:tina"));
        tool("tokens.describe by the renewer", SecurityTools::token, TOKENS, as(SAM, "--describe --owner-principal User:tina"));
        tool("tokens.describe by a stranger", SecurityTools::token, TOKENS, as(carol, "--describe --owner-principal User:tina"));
        tool("tokens.renew", SecurityTools::token, TOKENS, as(SAM, "--renew --renew-time-period -1 --hmac " + hmac));
        tool("tokens.renew by a stranger", SecurityTools::token, TOKENS, as(carol, "--renew --renew-time-period -1 --hmac " + hmac));
        tool("tokens.expire", SecurityTools::token, TOKENS, as(TINA, "--expire --expiry-time-period -1 --hmac " + hmac));
        applied(() -> tokensOfTina().size(), 0);
        Outcome.line("tokens.login after the end", byToken.refusal(TOPIC));
    }

    private static void removal() throws Exception {
        sortedTool("kafka-acls.remove", line -> line, ACLS, as(ADMIN, "--remove --force --allow-principal User:tina --producer --topic tina- --resource-pattern-type prefixed"));
        applied(SecurityTools::aclsOfTina, 6);
        Outcome.line("write after the removal", TINA.refusal(TOPIC));
        String delete = "--alter --entity-type users --entity-name tina --delete-config SCRAM-SHA-512";
        tool("kafka-configs.delete", SecurityTools::errors, CONFIGS, as(ADMIN, delete));
        applied(SecurityTools::credentials, 1);
        tool("kafka-configs.delete again", SecurityTools::errors, CONFIGS, as(ADMIN, delete));
        Outcome.line("login after the removal", TINA.refusal(TOPIC));
    }
}
