import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.StringJoiner;

/** Calls splitbrain's fault API: see `splitbrain docs scenarios`. An error is thrown with the server's message. */
public final class Faults {
    private static final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    public static void kill(String node) { call("POST", "/nodes/" + node + "/kill"); }
    public static void start(String node) { call("POST", "/nodes/" + node + "/start"); }
    public static String logs(String node) { return call("GET", "/nodes/" + node + "/logs"); }
    public static void heal(String id) { call("POST", "/faults/" + id + "/heal"); }
    public static boolean matched(String id) { return call("GET", "/faults/" + id + "/matched").equals("true"); }

    /** Ends and heals the faults of the plan, campaign or gate. */
    public static void stopFaults() { call("POST", "/stop-faults"); }

    /** Returns the ID of a new fault, as in {@code inject("partition", "targets", "db")}. */
    public static String inject(String nemesis, String... options) { return call("POST", "/faults/" + nemesis, options); }

    /**
     * Loses or holds one request or reply, and returns the fault's ID. Encrypted connections cannot be read.
     * The options are caller, callee, containing and action: lose-reply, lose-request, hold-request or hold-reply.
     */
    public static String intercept(String... options) { return call("POST", "/intercept", options); }

    /** Makes any call of the API, and returns the response's body. The options are names and values in turn. */
    public static String call(String method, String path, String... options) {
        String endpoint = System.getenv("SPLITBRAIN_URL");
        if (endpoint == null) throw new IllegalStateException("SPLITBRAIN_URL is not set: run this test with splitbrain");
        StringJoiner query = new StringJoiner("&");
        for (int i = 0; i < options.length; i += 2) {
            query.add(options[i] + "=" + URLEncoder.encode(options[i + 1], StandardCharsets.UTF_8));
        }
        URI uri = URI.create(endpoint + path + "?" + query);
        HttpRequest request = HttpRequest.newBuilder(uri).method(method, HttpRequest.BodyPublishers.noBody()).build();
        try {
            HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
            String text = response.body().strip();
            if (response.statusCode() == 200) return text;
            throw new IllegalStateException(method + " " + path + ": " + response.statusCode() + ": " + text);
        } catch (IOException | InterruptedException problem) {
            throw new IllegalStateException(method + " " + path + ": " + problem, problem);
        }
    }
}
