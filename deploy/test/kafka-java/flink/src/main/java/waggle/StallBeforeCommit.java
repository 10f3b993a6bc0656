package waggle;

import java.time.Duration;
import org.apache.flink.api.common.operators.MailboxExecutor;
import org.apache.flink.runtime.state.StateSnapshotContext;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;

/**
 * Passes values on, and blocks its task after the checkpoint that covers the value "stall". The checkpoint completes,
 * but the sink, which shares the task, cannot commit it. That leaves two open transactions for the next process: one
 * with "stall", which it must commit, and a later one with "abandoned", which it must abort.
 */
final class StallBeforeCommit extends AbstractStreamOperator<String> implements OneInputStreamOperator<String, String> {
    private static final long serialVersionUID = 1;

    private boolean stallRequested;

    @Override
    public void processElement(StreamRecord<String> record) {
        stallRequested |= record.getValue().equals("stall");
        output.collect(record);
    }

    @Override
    public void snapshotState(StateSnapshotContext context) throws Exception {
        super.snapshotState(context);
        if (!stallRequested) {
            return;
        }

        long checkpoint = context.getCheckpointId();
        MailboxExecutor mailbox = getContainingTask().getMailboxExecutorFactory().createExecutor(0);
        mailbox.execute(() -> stall(checkpoint), "stall");
    }

    private void stall(long checkpoint) throws InterruptedException {
        output.collect(new StreamRecord<>("abandoned"));
        System.out.println("stalled after chk-" + checkpoint);
        Thread.sleep(Duration.ofMinutes(10).toMillis());
        throw new IllegalStateException("the test did not kill the stalled job");
    }
}
