package dlm.client.internal;

import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.util.regex.Pattern;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.Handle;
import org.objectweb.asm.Label;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;

/**
 * Loads a copy of the library that asks {@link Faults} before each allocation, lambda and call of
 * foreign code. It also asks after a future's completion, which can fail with its result set.
 */
final class FaultyLoader extends ClassLoader {
  private static final String LIBRARY =
      Client.class.getProtectionDomain().getCodeSource().getLocation().toString();

  /** Calls that allocate nothing themselves. */
  private static final Pattern INFALLIBLE =
      Pattern.compile(
          String.join(
              "|",
              "dlm/client/.*",
              "java/lang/(Math\\..*|Boolean\\..*|Runnable\\.run|Object\\.equals)",
              "java/lang/Thread\\.(currentThread|interrupt|interrupted|equals)",
              "java/util/(function|concurrent/atomic)/.*",
              "java/util/(Map\\.(get|remove|isEmpty)|Optional\\.(get|isEmpty))",
              "java/util/List\\.(get|remove|isEmpty|size)",
              "java/util/Queue\\.(poll|peek|remove|isEmpty|size)",
              "java/util/concurrent/locks/LockSupport\\.parkNanos"));

  FaultyLoader() {
    super(FaultyLoader.class.getClassLoader());
  }

  @Override
  protected synchronized Class<?> loadClass(String name, boolean resolve)
      throws ClassNotFoundException {
    boolean copied = name.startsWith("dlm.") || name.startsWith("com.google.protobuf.");
    URL file = copied ? getResource(name.replace('.', '/') + ".class") : null;
    if (file == null || name.equals(Faults.class.getName())) {
      return super.loadClass(name, resolve);
    }
    Class<?> known = findLoadedClass(name);
    if (known != null) {
      return known;
    }
    try (InputStream content = file.openStream()) {
      byte[] code = rewrite(name, new ClassReader(content), file.toString().startsWith(LIBRARY));
      return defineClass(name, code, 0, code.length);
    } catch (IOException e) {
      throw new ClassNotFoundException(name, e);
    }
  }

  private static byte[] rewrite(String type, ClassReader reader, boolean fallible) {
    ClassWriter writer = new ClassWriter(reader, ClassWriter.COMPUTE_MAXS);
    reader.accept(
        new ClassVisitor(Opcodes.ASM9, writer) {
          @Override
          public MethodVisitor visitMethod(
              int access, String name, String descriptor, String signature, String[] thrown) {
            MethodVisitor method = super.visitMethod(access, name, descriptor, signature, thrown);
            if (name.equals("<clinit>")) {
              return new Initializer(method, type);
            }
            return fallible ? new Fallible(method, type) : method;
          }
        },
        0);
    return writer.toByteArray();
  }

  private static void callFaults(MethodVisitor code, String method, String argument) {
    code.visitLdcInsn(argument);
    String owner = Type.getInternalName(Faults.class);
    code.visitMethodInsn(Opcodes.INVOKESTATIC, owner, method, "(Ljava/lang/String;)V", false);
  }

  private static final class Initializer extends MethodVisitor {
    private final String type;

    Initializer(MethodVisitor next, String type) {
      super(Opcodes.ASM9, next);
      this.type = type;
    }

    @Override
    public void visitCode() {
      super.visitCode();
      callFaults(mv, "initializing", type);
    }
  }

  private static final class Fallible extends MethodVisitor {
    private final String type;
    private int line;

    Fallible(MethodVisitor next, String type) {
      super(Opcodes.ASM9, next);
      this.type = type.substring(type.lastIndexOf('.') + 1);
    }

    private void mayFail() {
      callFaults(mv, "mayFail", type + ":" + line);
    }

    @Override
    public void visitLineNumber(int line, Label start) {
      this.line = line;
      super.visitLineNumber(line, start);
    }

    @Override
    public void visitMethodInsn(
        int opcode, String owner, String name, String descriptor, boolean isInterface) {
      if (!INFALLIBLE.matcher(owner + "." + name).matches()) {
        mayFail(); // includes each new object, whose constructor ends in a foreign one
      }
      super.visitMethodInsn(opcode, owner, name, descriptor, isInterface);
      if (owner.endsWith("/CompletableFuture") && name.startsWith("complete")) {
        mayFail();
      }
    }

    @Override
    public void visitInvokeDynamicInsn(
        String name, String descriptor, Handle bootstrap, Object... arguments) {
      if (!name.equals("hashCode")) { // a record's, which is linked when it is put in a map
        mayFail();
      }
      super.visitInvokeDynamicInsn(name, descriptor, bootstrap, arguments);
    }
  }
}
