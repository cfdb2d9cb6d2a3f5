package dlm.boot;

import dlm.client.WorkerStatus;
import java.util.Map;
import java.util.TreeMap;
import org.springframework.beans.factory.ListableBeanFactory;

/** Tells whether every {@link DlmWorker} is ready. It sends nothing. */
final class WorkersProbe {
  private WorkersProbe() {}

  /** The details have no error texts, because those of the work can hold secrets. */
  static HealthProbe.Result check(ListableBeanFactory beans) {
    Map<String, String> states = new TreeMap<>();
    boolean ready = true;
    for (var bean : beans.getBeansOfType(DlmWorker.class).entrySet()) {
      WorkerStatus status = bean.getValue().status();
      states.put(bean.getKey(), status.state().name());
      ready &= status.ready();
    }
    return new HealthProbe.Result(ready ? "UP" : "OUT_OF_SERVICE", states);
  }
}
