// A REST catalog that is made of Iceberg's own handlers: java Catalog.java PORT KEY=VALUE...

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Arrays;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.iceberg.catalog.Namespace;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.CatalogHandlers;
import org.apache.iceberg.rest.RESTCatalogProperties.SnapshotMode;
import org.apache.iceberg.rest.RESTSerializers;
import org.apache.iceberg.rest.requests.CreateNamespaceRequest;
import org.apache.iceberg.rest.requests.CreateTableRequest;
import org.apache.iceberg.rest.requests.UpdateTableRequest;
import org.apache.iceberg.shaded.com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import org.apache.iceberg.shaded.com.fasterxml.jackson.annotation.PropertyAccessor;
import org.apache.iceberg.shaded.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.iceberg.shaded.com.fasterxml.jackson.databind.PropertyNamingStrategies;

public class Catalog {
    static final JdbcCatalog TABLES = new JdbcCatalog();
    static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] arguments) throws IOException {
        JSON.setVisibility(PropertyAccessor.FIELD, Visibility.ANY).setPropertyNamingStrategy(PropertyNamingStrategies.KEBAB_CASE);
        RESTSerializers.registerAll(JSON);
        var settings = Arrays.stream(arguments).skip(1).map(setting -> setting.split("=", 2));
        TABLES.initialize("lake", settings.collect(Collectors.toMap(pair -> pair[0], pair -> pair[1])));
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0])), 0);
        server.createContext("/v1/", Catalog::serve);
        server.start();
        System.out.println("listening");
    }

    static void serve(HttpExchange call) throws IOException {
        int status = 200;
        Object answer;
        try {
            answer = answer(call);
        } catch (IOException | RuntimeException error) {
            String type = error.getClass().getSimpleName();
            status = type.startsWith("NoSuch") ? 404 : type.matches("(CommitFailed|AlreadyExists).*") ? 409 : 400;
            answer = Map.of("error", Map.of("message", String.valueOf(error.getMessage()), "type", type, "code", status));
            System.out.println("refused " + status + " " + error);
        }
        try (call) {
            byte[] body = JSON.writeValueAsBytes(answer);
            call.getResponseHeaders().add("Content-Type", "application/json");
            call.sendResponseHeaders(status, body.length);
            call.getResponseBody().write(body);
        }
    }

    static Object answer(HttpExchange call) throws IOException {
        String[] path = call.getRequestURI().getPath().substring("/v1/".length()).split("/");
        if (path[0].equals("config")) {
            return Map.of("defaults", Map.of(), "overrides", Map.of());
        }
        var namespace = path.length > 1 ? Namespace.of(path[1]) : Namespace.empty();
        var table = path.length > 3 ? TableIdentifier.of(namespace, path[3]) : null;
        var body = call.getRequestBody();
        return switch (call.getRequestMethod() + " " + path.length) {
            case "GET 1" -> CatalogHandlers.listNamespaces(TABLES, namespace);
            case "POST 1" -> CatalogHandlers.createNamespace(TABLES, JSON.readValue(body, CreateNamespaceRequest.class));
            case "GET 2" -> CatalogHandlers.loadNamespace(TABLES, namespace);
            case "GET 3" -> CatalogHandlers.listTables(TABLES, namespace);
            case "POST 3" -> CatalogHandlers.createTable(TABLES, namespace, JSON.readValue(body, CreateTableRequest.class));
            case "GET 4" -> CatalogHandlers.loadTable(TABLES, table, SnapshotMode.ALL);
            case "POST 4" -> CatalogHandlers.updateTable(TABLES, table, JSON.readValue(body, UpdateTableRequest.class));
            case "DELETE 4" -> Map.of("dropped", TABLES.dropTable(table));
            default -> Map.of();
        };
    }
}
