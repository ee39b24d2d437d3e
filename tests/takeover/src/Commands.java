import java.io.*;

/** Takes one command a line, and answers "ok" or "failed". */
interface Commands {
    void run(String line) throws Exception;

    static void serve(Commands commands) throws IOException {
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            try {
                commands.run(line);
                System.out.println("ok");
            } catch (Exception | AssertionError failure) {
                failure.printStackTrace();
                System.out.println("failed: " + failure.toString().replace('\n', ' '));
            }
        }
        // Closing the clients would end their transactions and memberships.
        Runtime.getRuntime().halt(0);
    }
}
