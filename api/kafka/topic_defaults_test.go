package kafka

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

const (
	defaultsReject = `{"maxBytes":4096,"retentionEnabled":true,"completedRetentionSeconds":60}`
	defaultsDrop   = `{"maxBytes":4096,"whenFull":"dropOldest"}`
	defaultsWait   = `{"maxWaitTimeSeconds":30}`
	defaultsTiered = `{"storage":"tiered"}`
)

func clientWithDefaults(t *testing.T, plane *featuretest.Plane, document string) topicClient {
	defaults, err := broker.ParseQueueDefaults(document)
	require.NoError(t, err)
	return newTopicClient(t, topicPlane(t, plane, func(config *broker.Config) { config.QueueDefaults = defaults }))
}

// bounds names the rules that remove, refuse or move a topic's records.
func (c topicClient) bounds(name string) string {
	o := c.stored(name).Options
	var rules []string
	add := func(applies bool, rule string) {
		if applies {
			rules = append(rules, rule)
		}
	}
	add(o.Compaction, "compaction")
	add(o.MaxBytes > 0, o.WhenFull)
	add(o.RetentionEnabled && o.RetentionSeconds > 0, "age")
	add(o.RetentionEnabled && o.CompletedRetentionSeconds > 0, "consumed")
	add(o.MaxWaitTimeSeconds > 0, "unconsumed")
	add(o.Storage == "tiered", "tiered")
	return strings.Join(rules, " ")
}

func (c topicClient) setting(topic, name string) kmsg.DescribeConfigsResponseResourceConfig {
	return c.describe(topicDescribing(4, kmsg.ConfigResourceTypeTopic, topic, name)).Configs[0]
}

// replace sends AlterConfigs with pairs of name and value.
func (c topicClient) replace(name string, settings ...string) int16 {
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
	for i := 0; i < len(settings); i += 2 {
		config := kmsg.AlterConfigsRequestResourceConfig{Name: settings[i], Value: &settings[i+1]}
		resource.Configs = append(resource.Configs, config)
	}
	request := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}
	return topicDo[*kmsg.AlterConfigsResponse](c, request).Resources[0].ErrorCode
}

// checkDeclaration declares settings with each of the three requests, in a topic of the request's name.
func (c topicClient) checkDeclaration(declared, bounds string) {
	settings := strings.Fields(declared)
	c.mustCreate("create", -1, settings...)
	topicDo[*kmsg.MetadataResponse](c, metadataFor(12, true, "alter", "replace"))
	requireTopicCode(c.t, nil, c.alter(topicAltering(1, "alter", settings...)))
	requireTopicCode(c.t, nil, c.replace("replace", settings...))

	for _, topic := range []string{"create", "alter", "replace"} {
		assert.Equal(c.t, bounds, c.bounds(topic), topic)
		for i := 0; i < len(settings); i += 2 {
			assert.Equal(c.t, settings[i+1], *c.setting(topic, settings[i]).Value, topic)
		}
	}
}

func TestDeclaredSettingsOverrideDefaults(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	for _, test := range []struct{ defaults, declared, bounds string }{
		{defaultsReject, "segment.ms 5", "reject consumed"},
		{defaultsReject, "cleanup.policy delete", "reject consumed"},
		{defaultsReject, "cleanup.policy compact", "compaction"},
		{defaultsReject, "cleanup.policy compact,delete retention.ms 900000", "compaction reject age"},
		{defaultsReject, "retention.ms 900000", "reject age"},
		{defaultsReject, "retention.ms -1", ""},
		{defaultsReject, "retention.bytes -1", "consumed"},
		{defaultsDrop, "cleanup.policy compact", "compaction"},
		{defaultsDrop, "retention.bytes -1", ""},
		{defaultsDrop, "retention.bytes 4096", "dropOldest"},
		{defaultsDrop, "retention.ms -1", "dropOldest"},
		{defaultsWait, "cleanup.policy compact", "compaction"},
		{defaultsWait, "retention.ms 900000", "age"},
	} {
		t.Run(test.defaults+test.declared, func(t *testing.T) {
			c := clientWithDefaults(t, plane, test.defaults)
			c.checkDeclaration(test.declared, test.bounds)

			c.mustCreate("plain", -1)
			requireTopicCode(t, nil, c.replace("create"))
			require.Equal(t, c.bounds("plain"), c.bounds("create"), "deleting the settings restores the defaults")
		})
	}
}

func TestNoDefaultChangesAFullyDeclaredTopic(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	defaults, err := broker.ResolveOptions([]byte(`{"deadLetterRetentionSeconds":1}`))
	require.NoError(t, err)
	for name, value := range defaults {
		switch value := value.(type) {
		case bool:
			defaults[name] = !value
		case json.Number:
			defaults[name] = 77
		}
	}

	const rest = " retention.ms -1 retention.bytes -1 delete.retention.ms 5000 min.compaction.lag.ms 6000"
	for _, variant := range []map[string]any{
		{"defaultPartition": "x"}, {"whenFull": "dropOldest", "compaction": false, "storage": "tiered"},
	} {
		maps.Copy(defaults, variant)
		document, err := json.Marshal(defaults)
		require.NoError(t, err)
		for declared, bounds := range map[string]string{
			"cleanup.policy compact": "compaction", "cleanup.policy delete remote.storage.enable false": "",
		} {
			t.Run(fmt.Sprint(variant, declared), func(t *testing.T) {
				clientWithDefaults(t, plane, string(document)).checkDeclaration(declared+rest, bounds)
			})
		}
	}
}

func TestDefaultsThatApplyAreReported(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	for _, test := range []struct{ defaults, name, value string }{
		{defaultsDrop, "retention.bytes", "4096"},
		{defaultsReject, "retention.ms", "60000"},
		{defaultsWait, "retention.ms", "30000"},
		{defaultsTiered, "remote.storage.enable", "true"},
	} {
		c := clientWithDefaults(t, plane, test.defaults)
		topicDo[*kmsg.MetadataResponse](c, metadataFor(12, true, "auto"))
		setting := c.setting("auto", test.name)
		assert.Equal(t, test.value, *setting.Value, test)
		assert.Equal(t, kmsg.ConfigSourceDefaultConfig, setting.Source, test)

		before := c.bounds("auto")
		assert.Zero(t, c.alter(topicAltering(1, "auto", test.name, test.value)), "a tool can write it back")
		var all []string
		for _, config := range c.describe(topicDescribing(4, kmsg.ConfigResourceTypeTopic, "auto")).Configs {
			all = append(all, config.Name, *config.Value)
		}
		assert.Zero(t, c.replace("auto", all...))
		assert.Equal(t, before, c.bounds("auto"), "writing back changes nothing")
	}
}

func TestALimitThatIsNoDefaultStays(t *testing.T) {
	t.Parallel()
	c := clientWithDefaults(t, featuretest.New(t), defaultsDrop)
	c.mustCreate("own", -1, "retention.bytes", "-1")
	c.configure("own", map[string]any{"maxBytes": 9000})
	require.Equal(t, "9000", *c.setting("own", "retention.bytes").Value)

	requireTopicCode(t, nil, c.replace("own", "cleanup.policy", "compact"))
	require.EqualValues(t, 9000, c.stored("own").Options.MaxBytes)
	requireTopicCode(t, kerr.InvalidConfig, c.alter(topicAltering(1, "own", "retention.bytes", "8000")))
	requireTopicCode(t, nil, c.alter(topicAltering(1, "own", "retention.bytes", "-1")))
	require.Equal(t, "9000", *c.setting("own", "retention.bytes").Value)

	c.configure("unlimited", map[string]any{"maxBytes": 0})
	requireTopicCode(t, nil, c.replace("unlimited"))
	require.Empty(t, c.bounds("unlimited"))
}
