package dlm.boot;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dlm.launched.Program;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.SpringApplication;

/** What only a whole application shows: AOT mode, a missing jar, and a missing configuration. */
class WithLockLaunchTest {
  private static final String CLASS_PATH = System.getProperty("java.class.path");
  private static final String PROGRAM = Program.class.getName();
  private static final String NAMESPACES = "--dlm.keys.namespace=shop --dlm.jobs.enabled=false";

  @TempDir Path directory;

  /** Returns what the program has printed. */
  private String java(String classPath, String arguments) throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    List<String> command =
        new ArrayList<>(
            List.of(java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath));
    command.addAll(List.of(arguments.split(" ")));
    Process process =
        new ProcessBuilder(command).directory(directory.toFile()).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    return output + "exit " + process.waitFor();
  }

  @Test
  void worksInAotMode() throws Exception {
    String processor = "org.springframework.boot.SpringApplicationAotProcessor ";
    assertThat(java(CLASS_PATH, processor + PROGRAM + " src res classes dlm program " + NAMESPACES))
        .endsWith("exit 0");
    Path classes = directory.resolve("classes");
    String classPath =
        String.join(
            File.pathSeparator,
            classes.toString(),
            directory.resolve("res").toString(),
            CLASS_PATH);
    compile(directory.resolve("src"), classes, classPath);

    // A native image cannot generate a proxy at run time.
    assertThat(classes.resolve("dlm/launched/Program$Reports$$SpringCGLIB$$0.class")).exists();
    assertThat(
            java(
                classPath,
                "-Dspring.aot.enabled=true " + PROGRAM + " --shop.wait=1s " + NAMESPACES))
        .containsSubsequence(
            "AOT true", "begin [fake]", "commit [fake]", "report [fake]", "end []", "exit 0");
  }

  private static void compile(Path sources, Path classes, String classPath) throws Exception {
    List<String> arguments =
        new ArrayList<>(List.of("-proc:none", "-cp", classPath, "-d", classes.toString()));
    try (Stream<Path> files = Files.walk(sources)) {
      files.map(Path::toString).filter(name -> name.endsWith(".java")).forEach(arguments::add);
    }
    assertThat(
            ToolProvider.getSystemJavaCompiler()
                .run(null, null, null, arguments.toArray(String[]::new)))
        .isZero();
  }

  @ParameterizedTest
  @ValueSource(strings = {"spring-integration-core", "dlm-spring-integration"})
  void aMissingJarFailsTheStart(String jar) throws Exception {
    String without =
        Arrays.stream(CLASS_PATH.split(File.pathSeparator))
            .filter(entry -> !entry.contains(jar))
            .collect(joining(File.pathSeparator));
    assertThat(java(without, PROGRAM + " --shop.wait=1s " + NAMESPACES))
        .contains("@WithLock needs spring-integration-core")
        .doesNotContain("begin [")
        .endsWith("exit 1");
  }

  @Test
  void aContextWithoutTheAutoConfigurationFailsToStart() {
    assertThatThrownBy(() -> SpringApplication.run(Program.Reports.class))
        .hasStackTraceContaining("add @AutoConfigureFakeCluster");
  }
}
