package javatest_test

import (
	"testing"

	"waggle/test/kafka/javatest"
)

func TestConsumerProtocolInTheTools(t *testing.T) {
	javatest.Require(t)
	const (
		groups  = "consumer.group.ConsumerGroupCommand "
		readers = groups + "--group readers "
		reset   = readers + "--topic events --reset-offsets --execute --to-offset 3"
		consume = "consumer.ConsoleConsumer --topic events --group readers --from-beginning " +
			"--command-property group.protocol=consumer "
	)
	c := commandLine{t, javatest.StartCluster(t).Endpoint}
	c.history("events")
	member := c.start(consume)
	member.Await(c, "d\ne\n")
	c.expect(groups+"--list --state stable --type consumer", "readers Consumer Stable$")
	c.expect(readers+"--describe --state", `readers \S+ \(\d+\) uniform Stable 1$`)
	c.expect(readers+"--describe --members --verbose", `/127.0.0.1 console-consumer 1 \d+ events:0 \d+ events:0`)
	c.refuse(reset, "is inactive")
	member.Stop(c)

	c.expect(readers+"--describe", "readers events 0 5 5 0")
	c.expect(reset, "readers events 0 3$")
	c.expect(consume+"--max-messages 1", `\bd$`)
}
