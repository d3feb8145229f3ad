/** The clients suite's driver for the Java client, which uses the client as applications do. */
public final class JavaClient {
    private JavaClient() {
    }

    public static void main(String[] arguments) throws Exception {
        Thread timeouts = TransactionCases.startTimeouts();
        ProduceCases.run();
        ConsumeCases.run();
        GroupCases.run();
        AdminTopicCases.run();
        AdminConfigCases.run();
        AdminGroupCases.run();
        AdminClusterCases.run();
        AdminQuotaCases.run();
        TransactionCases.run();
        timeouts.join();
        System.exit(0);
    }
}
