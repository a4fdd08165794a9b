import org.junit.runner.Description;
import org.junit.runner.JUnitCore;
import org.junit.runner.Request;
import org.junit.runner.notification.Failure;
import org.junit.runner.notification.RunListener;

import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Runs JUnit classes and prints TAP, with one line for each test: `ok Class.method`. The tests' own
 * output goes to standard error. A class that times out fails with the stack of its thread, and is
 * abandoned. Tests that measure time with margins of 50 to 100 ms get a second attempt, because a
 * thread on a busy machine may be delayed for longer than that.
 */
public class Tap extends RunListener {
    private static final long CLASS_MILLIS = 240_000;
    private static final Set<String> TIMED = Set.of("DeadLetterExchange", "PerMessageTTL", "PerQueueTTL", "PerQueueVsPerMessageTTL", "QueueLease");
    /**
     * These tests expect a message or queue to expire on time, or must act before it expires. They
     * fail if the cluster pauses for more than 100 ms, and an injected leader failure takes longer.
     */
    private static final Set<String> NEEDS_LEADER = Set.of("DeadLetterExchange.deadLetterQueueTTLPromptExpiry", "Policies.expiresArgs", "Policies.tTLArgs");

    private final PrintStream out;
    private final Map<Description, String> failed = new HashMap<>();
    private final List<Description> again = new ArrayList<>();
    private boolean secondTry;
    private volatile InputStream keptLeader; // set while a test in NEEDS_LEADER runs
    private volatile int count;

    Tap(PrintStream out) {
        this.out = out;
    }

    @Override
    public void testStarted(Description test) {
        System.err.println("started " + name(test));
        if (NEEDS_LEADER.contains(name(test))) {
            try {
                keptLeader = keepLeader();
            } catch (IOException | InterruptedException e) {
                testFailure(new Failure(test, e));
            }
        }
    }

    @Override
    public void testFailure(Failure failure) {
        if (failure.getDescription().isTest()) {
            failed.put(failure.getDescription(), failure.getTrace());
            return;
        }
        count++; // a class that could not be set up
        out.println("not ok " + failure.getDescription().getClassName() + " (set-up)\n" + failure.getTrace());
    }

    @Override
    public void testAssumptionFailure(Failure failure) {
        failed.put(failure.getDescription(), null);
    }

    @Override
    public void testFinished(Description test) throws IOException {
        releaseLeader();
        if (!secondTry && failed.get(test) != null && TIMED.contains(test.getTestClass().getSimpleName())) {
            failed.remove(test);
            again.add(test);
            return;
        }
        count++;
        if (!failed.containsKey(test)) {
            out.println("ok " + name(test));
        } else if (failed.get(test) == null) {
            out.println("ok " + name(test) + " # SKIP its assumption does not hold");
        } else {
            out.println("not ok " + name(test) + "\n" + failed.get(test));
        }
    }

    @Override
    public void testIgnored(Description test) {
        count++;
        out.println("ok " + name(test) + " # SKIP ignored by its authors");
    }

    private void releaseLeader() throws IOException {
        InputStream kept = keptLeader;
        keptLeader = null;
        if (kept != null) {
            kept.close();
        }
    }

    private void run(Class<?> tests) throws IOException, InterruptedException {
        JUnitCore core = new JUnitCore();
        core.addListener(this);
        Thread thread = new Thread(() -> {
            core.run(tests);
            secondTry = true;
            for (Description test : again) {
                core.run(Request.method(tests, test.getMethodName()));
            }
        });
        thread.setDaemon(true);
        thread.start();
        thread.join(CLASS_MILLIS);
        if (thread.isAlive()) {
            core.removeListener(this);
            releaseLeader();
            count++;
            out.println("not ok " + tests.getSimpleName() + " (does not end)");
            for (StackTraceElement e : thread.getStackTrace()) {
                out.println("  at " + e);
            }
        }
    }

    private static String name(Description test) {
        return test.getTestClass().getSimpleName() + "." + test.getMethodName();
    }

    /** Suspends leader failures until the returned stream is closed. */
    private static InputStream keepLeader() throws IOException, InterruptedException {
        URI uri = URI.create(System.getenv("CONTROL_URL") + "/keep-leader");
        HttpRequest request = HttpRequest.newBuilder(uri).timeout(Duration.ofMillis(CLASS_MILLIS))
            .POST(HttpRequest.BodyPublishers.noBody()).build();
        HttpResponse<InputStream> response =
            HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofInputStream());
        if (response.statusCode() != 200) {
            throw new IOException(uri + " answered with the status " + response.statusCode());
        }
        return response.body();
    }

    public static void main(String[] classes) throws Exception {
        PrintStream out = System.out;
        System.setOut(System.err);
        int count = 0;
        for (String name : classes) {
            Tap tap = new Tap(out); // one per class, because a class that timed out may keep running
            // The Heartbeat test expects a node to close a silent connection on time, which a
            // paused node cannot do.
            try (InputStream kept = name.endsWith(".Heartbeat") ? keepLeader() : null) {
                tap.run(Class.forName(name));
            }
            count += tap.count;
        }
        out.println("1.." + count);
        System.exit(0);
    }
}
