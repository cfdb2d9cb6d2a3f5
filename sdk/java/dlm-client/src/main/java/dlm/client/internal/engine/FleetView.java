package dlm.client.internal.engine;

import java.util.BitSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The result of a worker's lookup.
 *
 * @param members those that are not revoked
 * @param hasQueue whether a worker waits for a membership
 * @param inService the slots in service, if the fleet divides a pool
 */
public record FleetView(List<FleetMember> members, boolean hasQueue, @Nullable BitSet inService) {}
