package kafka

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/memory"
)

// responseElementBytes is more than the fixed fields of a response, a topic or a partition take.
const responseElementBytes = 64

// respond finishes a request and, if writes is set, sends its response. An error ends the connection.
func (c *conn) respond(request *started, writes bool) (err error) {
	defer c.recoverPanic(&err)

	if request.recheck != nil {
		if err := request.recheck(); err != nil {
			return err
		}
	}

	outcome := request.finish()
	c.leaveGate(request)
	if outcome.release != nil {
		defer outcome.release()
	}

	if outcome.response != nil && writes {
		request.metrics.countErrors(outcome.response)
		if err := c.write(request, outcome); err != nil {
			return err
		}
	}

	switch {
	case !outcome.closes:
		return nil
	case outcome.response != nil && isSASL(kmsg.Key(outcome.response.Key())):
		return &closeError{reason: closedAuthentication}
	}
	return &closeError{reason: closedByHandler}
}

func (c *conn) write(request *started, outcome reply) error {
	buffer := memory.NewBuffer(responseSizeHint(outcome.response))
	defer buffer.Recycle()
	frame := appendResponse(buffer.Bytes[:0], request, outcome.response)

	// A response with a release function is within the budget of its handler.
	server := c.server
	if len(frame) > memory.Allowance && outcome.release == nil {
		hold := server.responseBudget.NewHold()
		defer hold.Release()
		if !hold.TryResize(int64(len(frame))) {
			return closeFor(closedMemory, "too many large responses are waiting for their clients")
		}
	}

	_ = c.socket.SetWriteDeadline(server.limits.transferDeadline(len(frame))) // the write reports a closed socket
	began := time.Now()
	n, err := c.send(frame, outcome)
	if time.Since(began) > slowWrite {
		c.slowWriteAt = time.Now()
	}
	server.metrics.sent.Add(float64(n))
	if err != nil {
		return socketError(err, "the client to receive a response")
	}
	return nil
}

func (c *conn) send(frame []byte, outcome reply) (int, error) {
	if outcome.scarce == nil || len(frame) <= memory.Allowance {
		return c.stream.Write(frame)
	}
	return writeUnlessStalled(c.stream, frame, outcome.scarce)
}

func appendResponse(frame []byte, request *started, response kmsg.Response) []byte {
	frame = append(frame, 0, 0, 0, 0)
	if request.bare {
		return frame
	}

	frame = kbin.AppendInt32(frame, request.correlation)
	// The header of ApiVersions has no tags, because the client does not know yet which versions are supported.
	if response.IsFlexible() && response.Key() != kmsg.ApiVersions.Int16() {
		frame = append(frame, 0)
	}
	frame = response.AppendTo(frame)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-sizeBytes))
	return frame
}

// responseSizeHint returns enough bytes for a Fetch or Produce response without errors. Others grow as needed.
func responseSizeHint(response kmsg.Response) int {
	size := responseElementBytes
	switch response := response.(type) {
	case *kmsg.FetchResponse:
		for _, topic := range response.Topics {
			size += responseElementBytes + len(topic.Topic)
			for i := range topic.Partitions {
				size += responseElementBytes + len(topic.Partitions[i].RecordBatches)
			}
		}
	case *kmsg.ProduceResponse:
		for _, topic := range response.Topics {
			size += responseElementBytes*(1+len(topic.Partitions)) + len(topic.Topic)
		}
	}
	return size
}
