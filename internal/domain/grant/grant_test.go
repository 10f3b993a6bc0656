package grant_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/grant"
)

func parse(t testing.TB, texts ...string) grant.Set {
	set, err := grant.Parse(texts)
	require.NoError(t, err)
	return set
}

func needs(queue, group string) map[string]grant.Need {
	return map[string]grant.Need{
		"produce": grant.ToProduce(queue), "consume": grant.ToConsume(queue, group), "fetch": grant.ToFetch(queue),
		"inspect": grant.ToInspect(queue), "group": grant.ToInspectGroup(queue, group), "see": grant.ToSee(queue),
		"manage": grant.ToManage(queue), "configure": grant.ToConfigure(queue), "kv": grant.ToUseKV(queue),
	}
}

func TestAGrantMeetsExactlyItsNeeds(t *testing.T) {
	const everything = "produce consume fetch inspect group see manage configure"
	for _, c := range []struct{ grant, queue, group, want string }{
		{"produce:a", "a", "g", "produce see"},
		{"consume:a", "a", "g", "consume fetch group see"},
		{"inspect:a", "a", "g", "inspect fetch group see"},
		{"manage:a", "a", "g", everything},
		{"kv:a", "a", "g", "kv"},
		{"manage:a", "ab", "g", ""},
		{"manage:a", "A", "g", ""},
		{"manage:a", "*", "g", ""},
		{"manage:a*", "ab", "g", everything},
		{"manage:a*", "ba", "g", ""},
		{"consume:a@g", "a", "g", "consume fetch group see"},
		{"consume:a@g", "a", "h", "fetch see"},
		{"consume:a@g", "a", "", "fetch see"},
		{"consume:a@g*", "a", "gh", "consume fetch group see"},
		{"consume:a@g*", "a", grant.EveryGroup, "fetch see"},
		{"consume:a@__QUEUE_MODE__", "a", "", "consume fetch group see"},
		{"consume:a@b@g", "a@b", "g", "consume fetch group see"},
		{"produce:a@b", "a@b", "g", "produce see"},
		{"produce:a@b", "a", "b", ""},
		{"consume:a@g", "a.retry.g", "g", "produce consume fetch group see configure"},
		{"consume:a@g", "a.retry.h", "g", ""},
		{"consume:a@g", "a.retry.", "g", ""},
		{"consume:a", "a.retry." + strings.Repeat("g", grant.MaxBytes), "g", ""},
		{"produce:a", "a.retry.g", "g", ""},
		{"inspect:a", "a.retry.g", "g", "inspect fetch group see"},
		{"manage:a", "a.retry.g", "g", everything},
		{"kv:a", "a.retry.g", "g", ""},
	} {
		var met []string
		for name, need := range needs(c.queue, c.group) {
			if parse(t, c.grant).Allows(need) {
				met = append(met, name)
			}
		}
		require.ElementsMatch(t, strings.Fields(c.want), met, "%+v", c)
	}
}

func TestAnInvalidGrantAllowsNothingAndIsExplained(t *testing.T) {
	for text, want := range map[string]string{
		"emails":      "write ACTION:NAME",
		"read:emails": "write ACTION:NAME",
		"produce:":    "the name is empty",
		"consume:a@":  "the group is empty",
		"manage:*.eu": "only at the end of the name",
		"kv:a\x1b[2J": `"kv:a\x1b[2J": it must be UTF-8`,

		"kv:" + strings.Repeat("a", grant.MaxBytes): "longer than",
	} {
		set, err := grant.Parse([]string{"manage:*", text})
		require.ErrorContains(t, err, want)
		require.True(t, set.Empty())
	}

	_, err := grant.Parse(strings.Fields(strings.Repeat("kv:a ", grant.MaxGrants+1)))
	require.ErrorContains(t, err, "more than 256")
}

func TestTheGrantThatARefusalNamesIsEnough(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	name := func(pieces ...string) (text string) {
		for range 1 + random.IntN(4) {
			text += pieces[random.IntN(len(pieces))]
		}
		return text
	}

	for range 500 {
		for _, need := range needs(name("a", "@", ":", " ", ".retry.", "é"), name("g", ":", ".retry.")) {
			var missing *grant.MissingError
			require.ErrorAs(t, grant.Set{}.Check(need), &missing)
			require.True(t, parse(t, missing.Grant).Allows(need), missing.Grant)
		}
	}
}

func TestADecisionAllocatesNothing(t *testing.T) {
	set := parse(t, "produce:b*", "consume:a@g")
	require.Zero(t, testing.AllocsPerRun(10, func() { _ = set.Check(grant.ToProduce("a.retry.g")) }))
}

func FuzzParse(f *testing.F) {
	f.Add("consume:a@b@g*", "a@b.retry.g")
	f.Add("manage:*", "")
	f.Fuzz(func(t *testing.T, text, queue string) {
		set, err := grant.Parse([]string{text})
		require.Equal(t, err != nil, set.Empty())
		if err == nil {
			require.Equal(t, []string{text}, set.Strings())
		}
		if set.Allows(grant.ToManage(queue)) {
			require.True(t, strings.HasPrefix("manage:"+queue, strings.TrimSuffix(text, "*")))
		}
	})
}

func BenchmarkCheck(b *testing.B) {
	for _, count := range []int{2, grant.MaxGrants} {
		texts := make([]string, count)
		for i := range texts {
			texts[i] = fmt.Sprintf("consume:queue-%d@workers", i+1)
		}
		set, need := parse(b, texts...), grant.ToConsume(fmt.Sprint("queue-", count), "workers")
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				_ = set.Check(need)
			}
		})
	}
}
