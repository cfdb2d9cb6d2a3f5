package dlm.client.internal.net;

import dlm.client.InvalidArgumentException;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/** Builds a TLS context from PEM files. */
public final class Pem {
  private static final Pattern CERTIFICATE =
      Pattern.compile("-----BEGIN CERTIFICATE-----([^-]*)-----END");
  private static final Pattern KEY =
      Pattern.compile("(?s)-----BEGIN (\\w+ )?PRIVATE KEY-----(.*?)-----END");
  private static final int INTEGER = 0x02;
  private static final int OCTET_STRING = 0x04;
  private static final int SEQUENCE = 0x30;

  private Pem() {}

  /** Without a CA, the JVM's apply. Without a key, the certificate's file must contain it. */
  public static SSLContext context(
      @Nullable TextFile ca, @Nullable TextFile cert, @Nullable TextFile key) {
    try {
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(
          cert == null ? null : identity(cert, key == null ? cert : key),
          ca == null ? null : trust(ca),
          null);
      return context;
    } catch (GeneralSecurityException | IOException e) {
      throw new InvalidArgumentException("cannot set up TLS: " + e);
    }
  }

  private static TrustManager[] trust(TextFile ca) throws GeneralSecurityException, IOException {
    KeyStore store = emptyStore();
    for (Certificate certificate : certificates(ca)) {
      store.setCertificateEntry("ca" + store.size(), certificate);
    }
    TrustManagerFactory factory =
        TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(store);
    return factory.getTrustManagers();
  }

  private static KeyManager[] identity(TextFile cert, TextFile key)
      throws GeneralSecurityException, IOException {
    Certificate[] chain = certificates(cert).toArray(Certificate[]::new);
    char[] password = {};
    KeyStore store = emptyStore();
    try {
      store.setKeyEntry("client", privateKey(key, chain[0].getPublicKey()), password, chain);
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new InvalidArgumentException(
          "cannot use the certificate " + cert + " with the key " + key + ": " + e.getMessage());
    }
    KeyManagerFactory factory =
        KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    factory.init(store, password);
    return factory.getKeyManagers();
  }

  /** The store never leaves memory, so the slow key derivation of PKCS#12 would protect nothing. */
  private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }

  private static List<Certificate> certificates(TextFile file) {
    List<Certificate> all = new ArrayList<>();
    Matcher block = CERTIFICATE.matcher(file.text());
    try {
      while (block.find()) {
        byte[] encoded = Base64.getMimeDecoder().decode(block.group(1));
        all.add(
            CertificateFactory.getInstance("X.509")
                .generateCertificate(new ByteArrayInputStream(encoded)));
      }
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new InvalidArgumentException(file + " has a corrupt certificate: " + e.getMessage());
    }
    if (all.isEmpty()) {
      throw new InvalidArgumentException(file + " holds no certificate in PEM format");
    }
    return all;
  }

  private static PrivateKey privateKey(TextFile file, PublicKey publicKey)
      throws GeneralSecurityException {
    Matcher block = KEY.matcher(file.text());
    if (!block.find()) {
      throw new InvalidArgumentException(file + " holds no private key in PEM format");
    }
    if (block.group().contains("ENCRYPTED")) {
      throw new InvalidArgumentException(file + " is encrypted; decrypt it, or pass an SSLContext");
    }
    byte[] encoded = Base64.getMimeDecoder().decode(block.group(2));
    if (block.group(1) != null) {
      // The JDK reads only PKCS#8, which is a PKCS#1 or SEC1 key behind a version and an algorithm.
      encoded =
          der(
              SEQUENCE,
              der(INTEGER, new byte[1]),
              algorithmOf(publicKey),
              der(OCTET_STRING, encoded));
    }
    PrivateKey key =
        KeyFactory.getInstance(publicKey.getAlgorithm())
            .generatePrivate(new PKCS8EncodedKeySpec(encoded));
    requirePair(key, publicKey);
    return key;
  }

  /** The two files are replaced one after the other, so a reload may find halves of two pairs. */
  private static void requirePair(PrivateKey key, PublicKey publicKey)
      throws GeneralSecurityException {
    Signature signature =
        Signature.getInstance(
            switch (key.getAlgorithm()) {
              case "RSA" -> "SHA256withRSA";
              case "EC" -> "SHA256withECDSA";
              default -> key.getAlgorithm();
            });
    signature.initSign(key);
    signature.update((byte) 0);
    byte[] signed = signature.sign();
    signature.initVerify(publicKey);
    signature.update((byte) 0);
    if (!signature.verify(signed)) {
      throw new GeneralSecurityException("they do not match");
    }
  }

  /**
   * Returns the first element of the key's SubjectPublicKeyInfo, which is shorter than 128 bytes.
   */
  private static byte[] algorithmOf(PublicKey key) {
    byte[] info = key.getEncoded();
    int start = 2 + (info[1] < 0 ? info[1] & 0x7f : 0);
    return Arrays.copyOfRange(info, start, start + 2 + info[start + 1]);
  }

  private static byte[] der(int tag, byte[]... parts) {
    int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    out.write(tag);
    if (length > 0xff) {
      out.write(0x82);
      out.write(length >> 8);
    } else if (length > 0x7f) {
      out.write(0x81);
    }
    out.write(length);
    Arrays.stream(parts).forEach(out::writeBytes);
    return out.toByteArray();
  }
}
