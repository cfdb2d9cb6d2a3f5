package dlm.client.internal.engine;

import dlm.v1.Dlm.ClientFrame;
import java.lang.System.Logger.Level;

/** What the engine asks of its surroundings. No method may block, or call the engine. */
public interface Effects {
  /** Looks a server's name up. The result goes to {@link Router#resolved}. */
  void resolve(String server);

  /**
   * Opens a connection. Its frames go to {@link Engine#receive}, and its end to {@link
   * Router#ended}.
   */
  void dial(Dial dial);

  /** Returns whether a connection has written enough of its frames to take another. */
  boolean hasRoom(Dial dial);

  void send(Dial dial, ClientFrame frame);

  void hangUp(Dial dial);

  void log(Level level, String message);
}
