package leaderepoch

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
)

func TestOnlyClientsThatIgnoreLeaderMovesSeeNoEpoch(t *testing.T) {
	for software, want := range map[string]int32{
		"librdkafka 2.3.0":                                         7,
		"librdkafka 2.4.0":                                         None,
		"librdkafka 2.8.0":                                         7,
		"librdkafka 2.40.0":                                        7,
		"confluent-kafka-go 2.5.3":                                 None,
		"confluent-kafka-dotnet 2.6.1":                             None,
		"confluent-kafka-python 2.6.1-rdkafka-2.6.1":               None,
		"confluent-kafka-python 2.6.1-rdkafka-2.8.0":               7,
		"confluent-kafka-javascript 1.0.0-librdkafka-2.6.1":        None,
		"karafka v2.4.9-rdkafka-ruby-v0.17.3-librdkafka-v2.5.0":    None,
		"apache-kafka-java 2.5.0":                                  7,
		"librdkafka 2.4.0" + strings.Repeat("0", maxSoftwareBytes): 7,
		"": 7,
	} {
		name, version, _ := strings.Cut(software, " ")
		client := NewClient(name, version)
		require.Equal(t, want, client.ForMetadata(7), software)
	}
}

// isServed sends a fetch without an epoch.
func isServed(client *Client, partition int, epochs Epochs, now time.Time) bool {
	name := broker.TopicPartition{Partition: partition}
	checked := client.ForFetch(name, None, epochs, now)
	client.Fetched(name, epochs, now)
	return epochs.Check(checked) == 0
}

func TestAFenceLastsUntilAValidationOrATimeout(t *testing.T) {
	now := time.Now()
	epochs := Epochs{{Number: 10, Start: now}, {Number: 20, Start: now.Add(-time.Hour)}}
	client := NewClient("librdkafka", "2.6.1")
	for partition := range 2 {
		require.True(t, isServed(&client, partition, epochs[:1], now))
		require.False(t, isServed(&client, partition, epochs, now))
	}

	client.Validated(broker.TopicPartition{Partition: 0}, epochs)
	require.True(t, isServed(&client, 0, epochs, now))
	require.False(t, isServed(&client, 1, epochs, now.Add(fenceFor-1)))
	require.True(t, isServed(&client, 1, epochs, now.Add(fenceFor)))
}

func TestANewConnectionIsFencedOnlyAfterARecentFailover(t *testing.T) {
	now := time.Now()
	for age, served := range map[time.Duration]bool{
		recentFor - 1: false,
		recentFor:     true,
		-time.Minute:  false, // the database's clock is ahead
		-time.Hour:    true,
	} {
		epochs := Epochs{{Number: 10}, {Number: 20, Start: now.Add(-age)}}
		old, current := NewClient("librdkafka", "2.6.1"), NewClient("librdkafka", "2.8.0")
		require.Equal(t, served, isServed(&old, 0, epochs, now), age)
		require.True(t, isServed(&current, 0, epochs, now), age)
	}
}

func TestAClientTracksABoundedNumberOfPartitions(t *testing.T) {
	now := time.Now()
	epochs := Epochs{{Number: 10}, {Number: 20, Start: now}}
	client := NewClient("librdkafka", "2.6.1")
	for partition := range maxTracked + 1 {
		require.Equal(t, partition == maxTracked, isServed(&client, partition, epochs, now))
	}
	require.Len(t, client.positions, maxTracked)

	client.Validated(broker.TopicPartition{}, epochs)
	require.True(t, isServed(&client, 0, epochs, now))
}
