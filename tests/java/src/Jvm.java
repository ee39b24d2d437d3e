import java.util.ArrayList;
import java.util.List;

/** Further processes, for programs that are killed or need company. They end with this one, however it ends. */
final class Jvm {
    private Jvm() {}

    /** Runs a class of this class path in a JVM of its own. What its libraries log goes to WORK/CLASS.log. */
    static Process start(Class<?> main, String... args) throws Exception {
        List<String> command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
            "-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
            "-Dorg.slf4j.simpleLogger.logFile=" + System.getenv("WORK") + "/" + main.getSimpleName() + ".log",
            "-cp", System.getProperty("java.class.path"), main.getName()));
        command.addAll(List.of(args));
        return start(new ProcessBuilder(command).inheritIO());
    }

    static Process start(ProcessBuilder command) throws Exception {
        Process process = command.start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroy));
        return process;
    }

    interface Program {
        void run() throws Exception;
    }

    /** Runs a program, kills the processes that it has started, and ends this one, whatever threads are left. */
    static void exitAfter(Program program) {
        int status = 0;
        try {
            program.run();
        } catch (Exception | AssertionError failure) {
            failure.printStackTrace();
            status = 1;
        }
        ProcessHandle.current().descendants().forEach(ProcessHandle::destroyForcibly);
        System.exit(status);
    }
}
