// A key-value store over HTTP: the first node has the data, and the others forward requests to it.
// java Server ADDRESS PORT FIRST-ADDRESS LOG-FILE

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.FileOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Executors;

public class Server {
    static final Map<String, String> values = new HashMap<>();
    static final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    static String first;
    static FileOutputStream log;

    public static void main(String[] args) throws IOException {
        int port = Integer.parseInt(args[1]);
        if (!args[0].equals(args[2])) {
            first = "http://" + args[2] + ":" + port;
        } else {
            Path file = Path.of(args[3]);
            String saved = Files.exists(file) ? Files.readString(file) : "";
            for (String line : saved.split("\n")) {
                String[] words = line.split(" ");
                if (words.length == 3) values.put(words[0], words[1]); // skip records truncated by a crash
            }
            log = new FileOutputStream(args[3], true);
        }
        HttpServer server = HttpServer.create(new InetSocketAddress(args[0], port), 0);
        server.createContext("/kv/", Server::serve);
        server.setExecutor(Executors.newCachedThreadPool());
        server.start();
    }

    static void serve(HttpExchange request) throws IOException {
        String body = new String(request.getRequestBody().readAllBytes());
        try {
            if (first != null) forward(request, body);
            else answer(request, body);
        } catch (Exception problem) {
            reply(request, 500, problem.toString());
        }
    }

    static void forward(HttpExchange request, String body) throws Exception {
        HttpRequest.Builder there = HttpRequest.newBuilder(URI.create(first + request.getRequestURI()));
        there.method(request.getRequestMethod(), HttpRequest.BodyPublishers.ofString(body));
        HttpResponse<String> answer = http.send(there.build(), HttpResponse.BodyHandlers.ofString());
        reply(request, answer.statusCode(), answer.body());
    }

    static synchronized void answer(HttpExchange request, String body) throws IOException {
        String key = request.getRequestURI().getPath().substring("/kv/".length());
        if (request.getRequestMethod().equals("GET")) {
            String value = values.get(key);
            reply(request, value == null ? 404 : 200, value == null ? "" : value);
            return;
        }
        log.write(("\n" + key + " " + body + " .").getBytes());
        log.getFD().sync(); // To plant a bug, remove this line: a power loss then loses acknowledged writes.
        values.put(key, body);
        reply(request, 200, "");
    }

    static void reply(HttpExchange request, int status, String text) throws IOException {
        byte[] body = text.getBytes();
        request.sendResponseHeaders(status, body.length == 0 ? -1 : body.length);
        request.getResponseBody().write(body);
        request.close();
    }
}
