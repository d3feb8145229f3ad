import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.DataStreamWriter;
import org.apache.spark.sql.streaming.Trigger;

/**
 * Two queries of Spark Structured Streaming that copy the committed records of a topic: one into files, one into another topic. It ends
 * when a query fails.
 *
 * <p>Arguments: BOOTSTRAP INPUT OUTPUT FILES_DIR CHECKPOINTS_DIR.
 */
public final class SparkCopies {
    private SparkCopies() {
    }

    public static void main(String[] arguments) throws Exception {
        SparkSession spark = SparkSession.builder()
            .master("local[2]")
            .config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.sql.streaming.checkpointLocation", arguments[4])
            .getOrCreate();
        copy(spark, arguments, "consumer").queryName("files").format("text").start(arguments[3]);
        copy(spark, arguments, "classic").queryName("topic").format("kafka")
            .option("kafka.bootstrap.servers", arguments[0])
            .option("topic", arguments[2])
            .start();
        try {
            spark.streams().awaitAnyTermination();
        } finally {
            spark.stop();
        }
    }

    private static DataStreamWriter<Row> copy(SparkSession spark, String[] arguments, String protocol) {
        return spark.readStream().format("kafka")
            .option("kafka.bootstrap.servers", arguments[0])
            .option("kafka.group.protocol", protocol)
            .option("kafka.isolation.level", "read_committed")
            .option("subscribe", arguments[1])
            .option("startingOffsets", "earliest")
            .load()
            .selectExpr("CAST(value AS STRING)")
            .writeStream()
            .trigger(Trigger.ProcessingTime("2 seconds"));
    }
}
