package dlm.conformance;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** One line from the runner, which leaves out the fields that are zero, false or empty. */
record Command(JsonObject fields) {
  long id() {
    return number("id");
  }

  String op() {
    return text("op");
  }

  boolean has(String name) {
    return fields.has(name);
  }

  String text(String name) {
    return has(name) ? fields.get(name).getAsString() : "";
  }

  long number(String name) {
    return has(name) ? fields.get(name).getAsLong() : 0;
  }

  Duration duration(String name) {
    return Duration.ofNanos(Math.round(fields.get(name).getAsDouble() * 1e9));
  }

  List<String> texts(String name) {
    return fields.getAsJsonArray(name).asList().stream().map(JsonElement::getAsString).toList();
  }

  Map<String, String> environment() {
    return pairs("env");
  }

  List<Map<String, String>> inventory() {
    return fields.getAsJsonArray("inventory").asList().stream().map(Command::slot).toList();
  }

  private static Map<String, String> slot(JsonElement element) {
    Command entry = new Command(element.getAsJsonObject());
    Map<String, String> slot = entry.pairs("attributes");
    slot.put("name", entry.text("name"));
    return slot;
  }

  private Map<String, String> pairs(String name) {
    Map<String, String> pairs = new HashMap<>();
    if (has(name)) {
      fields
          .getAsJsonObject(name)
          .asMap()
          .forEach((key, value) -> pairs.put(key, value.getAsString()));
    }
    return pairs;
  }
}
