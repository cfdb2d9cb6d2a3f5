package fleetvalue

import "testing"

func TestValuesRoundTrip(t *testing.T) {
	for text, member := range map[string]Member{
		"seen=0":                {},
		"seen=7 work=failing":   {7, WorkFailing},
		"seen=7 unwell=failing": {7, UnwellFailing},
		"seen=7 unwell=hung":    {7, UnwellHung},
	} {
		got, answers := ParseMember([]byte(text))
		if got != member || !answers || string(member.Bytes()) != text {
			t.Errorf("%q is read as %+v, %v, and written as %q", text, got, answers, member.Bytes())
		}
	}
}

func TestUnknownWordsAreIgnored(t *testing.T) {
	got, answers := ParseMember([]byte("zone=a unwell=hung seen=7 unwell=later"))
	if got != (Member{7, UnwellHung}) || !answers {
		t.Errorf("got %+v, %v", got, answers)
	}
}

func TestValuesWithoutSeenDoNotAnswer(t *testing.T) {
	for _, text := range []string{"", "host/42", "unwell=hung", "seen=", "seen=-1", "seen=99999999999999999999"} {
		got, answers := ParseMember([]byte(text))
		if got != (Member{}) || answers {
			t.Errorf("%q: got %+v, %v", text, got, answers)
		}
	}
}
