import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Scanner;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.api.TableResult;

/**
 * Reads the path of an SQL script from each line of its input, runs it, and prints the seconds of its job. They leave
 * out starting the JVM and the cluster, and planning the query. The cluster listens only on loopback.
 */
public class RunJobs {
    public static void main(String[] args) throws Exception {
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
            System.out.println(run(Files.readString(Path.of(lines.nextLine()))));
        }
        System.exit(0);
    }

    private static double run(String script) throws Exception {
        Configuration settings = new Configuration();
        for (String key : new String[] {"rest.bind-address", "rest.address", "jobmanager.bind-host",
                "jobmanager.rpc.address", "taskmanager.bind-host", "taskmanager.host"}) {
            settings.setString(key, "127.0.0.1");
        }
        TableEnvironment tables = TableEnvironment.create(
                EnvironmentSettings.newInstance().inStreamingMode().withConfiguration(settings).build());
        TableResult result = null;
        for (String part : script.replaceAll("(?m)^--.*", "").strip().split(";")) {
            String statement = part.strip();
            if (statement.startsWith("SET ")) { // only the SQL client knows this statement
                String[] quoted = statement.split("'");
                tables.getConfig().set(quoted[1], quoted[3]);
            } else {
                result = tables.executeSql(statement);
            }
        }
        return result.getJobClient().orElseThrow().getJobExecutionResult().get().getNetRuntime() / 1000.0;
    }
}
