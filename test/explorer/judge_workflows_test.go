package explorer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/stepinfo"
)

func TestTheRulesOfMessagesAreBrokenByAWrongOrMissedOne(t *testing.T) {
	t.Parallel()
	for got, want := range map[string][]rule{
		"a,b": nil, "b,a": {wrongMessage, wrongMessage}, "a,a": {wrongMessage}, "a,c": {falseValue},
		"a," + timeIsUp: {missedMessage},
	} {
		s := newSteppedSample()
		s.job.course.wait, s.job.course.sends = stepinfo.KindReceive, nil
		for _, value := range list("a", "b") {
			s.job.course.mail = append(s.job.course.mail, &send{value: value, span: span{150, 151}, outcome: accepted})
		}
		s.outcome.value = got
		require.Subset(t, want, s.brokenRules(), got)
		require.Subset(t, s.brokenRules(), want, got)
	}
}

func TestTheRulesOfUndosAreBrokenByAWrongOrMissedOne(t *testing.T) {
	t.Parallel()
	first, last := &undo{step: firstStep, value: "a", at: 302}, &undo{step: lastStep, value: "z", at: 301}
	broken := func(ending verdict, undos ...*undo) []rule {
		s := newSteppedSample()
		c, woken := s.job.course, s.job.runs[1]
		c.calls = append(c.calls, &call{name: lastStep, run: woken, span: span{205, 206}, computed: "z", value: "z"})
		c.hasUndos, c.undos = true, undos
		woken.verdict, s.job.isDeadLetter = ending, ending == reject
		return s.brokenRules()
	}

	require.Empty(t, broken(succeed))
	require.Empty(t, broken(reject, last, first))
	require.Contains(t, broken(reject, last), missedUndo)
	require.Contains(t, broken(succeed, last, first), needlessUndo)
	require.Contains(t, broken(reject, &undo{step: firstStep, value: "a", at: 300}, last), undoneOutOfOrder)
	require.Contains(t, broken(reject, last, &undo{step: firstStep, value: "x", at: 302}), falseValue)
	require.Contains(t, broken(reject, &undo{step: lastStep, value: "z", at: 150}, first), stepWhileUndoing)
}
