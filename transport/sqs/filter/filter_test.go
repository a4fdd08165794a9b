package filter

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func mustParse(t *testing.T, text string, scope Scope) *Policy {
	t.Helper()
	p, err := Parse(text, scope)
	if err != nil {
		t.Fatalf("Parse(%s): %v", text, err)
	}
	return p
}

func expectMatch(t *testing.T, policy string, scope Scope, m Message, want bool) {
	t.Helper()
	if got, err := mustParse(t, policy, scope).Match(&m); got != want || err != nil {
		t.Errorf("%s on %s%v = %v, %v; want %v", policy, m.Body, m.Attributes, got, err, want)
	}
}

// conditionCases has the conditions of one key, values that match them, and values that do not.
var conditionCases = []struct{ conditions, match, miss string }{
	{`"red", "blue"`, `"red"|"blue"|"r\u0065d"|["x","red"]|[["blue"]]`, `"Red"|"re"|[]|{"red":"red"}|null`},
	{`100`, `100|1e2|100.0|[1,100]`, `"100"|101`},
	{`"100"`, `"100"`, `100`},
	{`true, null`, `true|null`, `false|"true"|"null"|0`},
	{`""`, `""`, `null|" "`},
	{`{"prefix":"ab"}`, `"ab"|"abc"`, `"cab"|"a"|1`},
	{`{"suffix":".png"}`, `"a.png"`, `"a.png.x"|"a.PNG"`},
	{`{"equals-ignore-case":"Ärger"}`, `"äRGER"`, `"arger"|"ärgern"`},
	{`{"anything-but":"a"}`, `"b"|1|["a","b"]`, `"a"|["a"]|[]`},
	{`{"anything-but":["a",5]}`, `"5"|6`, `"a"|5.0`},
	{`{"anything-but":{"prefix":"x-"}}`, `"y-1"`, `"x-1"`},
	{`{"anything-but":{"suffix":["a","b"]}}`, `"ac"`, `"ca"|"cb"`},
	{`{"anything-but":{"wildcard":"*ball"}}`, `"balls"`, `"football"`},
	{`{"anything-but":{"equals-ignore-case":"a"}}`, `"b"`, `"A"`},
	{`{"numeric":["=",301.5]}`, `301.5|3.015e2`, `301|"301.5"`},
	{`{"numeric":["<",0]}`, `-0.00001|-1e999`, `0|-0|1`},
	{`{"numeric":[">=",0]}`, `0|7`, `-1|null`},
	{`{"numeric":[">",0,"<=",100]}`, `0.00001|100`, `0|100.00001`},
	{`{"exists":true}`, `"a"|0|false|[1]`, `null|""|[]|{"a":1}`},
	{`{"exists":false}`, `[]|{"a":1}`, `"a"|null|[1]`},
	{`{"exists":false}, "a"`, `"a"|[]`, `"b"`},
	{`{"cidr":"10.0.0.0/24"}`, `"10.0.0.0"|"10.0.0.255"`, `"10.0.1.0"|"::1"|"ten"|10`},
	{`{"cidr":"2001:db8::/32"}`, `"2001:db8:1::5"`, `"2001:db9::"|"10.0.0.1"`},
	{`{"wildcard":"a*b*ba"}`, `"abba"|"a-b-b-ba"`, `"aba"|"abbab"|"babba"`},
	{`{"wildcard":"ab*ba"}`, `"abba"`, `"aba"`},
	{`{"wildcard":"*"}`, `""|"x"`, `1`},
	{`{"wildcard":"a\\*\\\\"}`, `"a*\\"`, `"ab\\"`},
}

func TestConditions(t *testing.T) {
	for _, c := range conditionCases {
		for want, values := range map[bool]string{true: c.match, false: c.miss} {
			for value := range strings.SplitSeq(values, "|") {
				expectMatch(t, `{"k":[`+c.conditions+`]}`, MessageBody, Message{Body: `{"other":1, "k":` + value + `}`}, want)
			}
		}
		expectMatch(t, `{"k":[`+c.conditions+`]}`, MessageBody, Message{Body: `{"other":1}`}, strings.Contains(c.conditions, `"exists":false`))
	}
}

var bodyCases = []struct {
	policy, body string
	want         bool
}{
	{`{}`, `not JSON`, true},
	{`{"a":[1],"b":[2]}`, ` { "b" : 2 , "c":"}\"", "a" : 1 } `, true},
	{`{"a":[1],"b":[2]}`, `{"a":1,"b":3}`, false},
	{`{"a":[1]}`, `{"ab":1,"x":{"a":1}}`, false},
	{`{"a":[1]}`, `{"a":1`, false},
	{`{"a":[1]}`, `[{"a":1}]`, false},
	{`{"a":[{"exists":false}]}`, `{}`, false},
	{`{"a":[{"exists":false}]}`, `text`, false},
	{`{"a":{"b":[1]}}`, `{"a":{"b":1}}`, true},
	{`{"a":{"b":[1]}}`, `{"a":1,"b":1}`, false},
	{`{"a":{"b":[1]}}`, `{"a.b":1}`, true},
	{`{"a.b":[1]}`, `{"a":{"b":1}}`, true},
	{`{"a":{"b":[{"exists":false}]}}`, `{"c":1}`, true},
	{`{"a":{"b":[{"exists":false}]}}`, `{"a":[{"c":1},{"b":1}]}`, false},
	{`{"r":{"x":[1],"y":[2]}}`, `{"r":[{"x":0},[{"x":1,"y":2}]]}`, true},
	{`{"r":{"x":[1],"y":[2]}}`, `{"r":[{"x":1,"y":0},{"x":0,"y":2}]}`, false},
	{`{"s":[1],"$or":[{"a":[1]},{"b":[1],"c":[1]}]}`, `{"s":1,"a":1}`, true},
	{`{"s":[1],"$or":[{"a":[1]},{"b":[1],"c":[1]}]}`, `{"s":1,"b":1,"c":1}`, true},
	{`{"s":[1],"$or":[{"a":[1]},{"b":[1],"c":[1]}]}`, `{"s":1,"b":1}`, false},
	{`{"s":[1],"$or":[{"a":[1]},{"b":[1],"c":[1]}]}`, `{"a":1}`, false},
	{`{"d":{"$or":[{"a":[1]},{"b":[1]}]}}`, `{"d":{"b":1}}`, true},
	{`{"d":{"$or":[{"a":[1]},{"b":[1]}]}}`, `{"b":1}`, false},
	{`{"t":["x"],"$or":[{"t":["y"]},{"t":["z"]}]}`, `{"t":["z","x"]}`, true},
	{`{"$or":[{"prefix":"a"},{"prefix":"b"}]}`, `{"$or":"bc"}`, true},
}

func TestBodies(t *testing.T) {
	for _, c := range bodyCases {
		expectMatch(t, c.policy, MessageBody, Message{Body: c.body}, c.want)
	}
}

func TestAttributes(t *testing.T) {
	m := Message{Body: `{"body":1}`, Attributes: []Attribute{
		{"text", "String", `<"5">`}, {"digits", "String", "5"}, {"n", "Number.int", "+05"}, {"a.b", "String.custom", "dotted"},
		{"list", "String.Array", `["x", 7, true]`}, {"broken", "String.Array", `["x"], "injected": [1]`}, {"data", "Binary", "x"},
		{"count", "Number", "6"},
	}}
	for policy, want := range map[string]bool{
		`{"text":["<\"5\">"]}`: true, `{"digits":["5"]}`: true, `{"digits":[5]}`: false, `{"n":[5]}`: true, `{"n":["+05"]}`: false,
		`{"a.b":["dotted"]}`: true, `{"list":["x"]}`: true, `{"list":[{"numeric":[">",6]}]}`: true, `{"list":["y"]}`: false,
		`{"broken":["x"]}`: false, `{"injected":[1]}`: false, `{"data":["x"]}`: false, `{"data":[{"exists":true}]}`: false,
		`{"body":[1]}`: false, `{"body":[{"exists":false}]}`: true, `{"count":["6"]}`: false,
	} {
		expectMatch(t, policy, MessageAttributes, m, want)
	}
	expectMatch(t, `{"a":[{"exists":false}]}`, MessageAttributes, Message{}, false)
}

func TestArrayAttributeWithoutBrackets(t *testing.T) {
	for _, c := range []struct{ value, match, miss string }{
		{`7`, `7|"7"|{"numeric":[">",6]}|{"anything-but":8}`, `8|{"anything-but":7}|{"anything-but":"7"}`},
		{` 7.0 `, `7|" 7.0 "`, `"7"|{"exists":false}`},
		{`"red"`, `"red"|"\"red\""|{"prefix":"r"}`, `"blue"|{"anything-but":{"prefix":"r"}}`},
		{`red`, `"red"|{"anything-but":"blue"}`, `"blue"|{"anything-but":"red"}`},
		{`true`, `true|"true"`, `false`},
		{`null`, `null|"null"|{"exists":true}`, `0`},
		{`{"a":7}`, `{"prefix":"{"}`, `7`},
	} {
		m := Message{Attributes: []Attribute{{"a", "String.Array", "[8]"}, {"k", "String.Array", c.value}}}
		for want, conditions := range map[bool]string{true: c.match, false: c.miss} {
			for condition := range strings.SplitSeq(conditions, "|") {
				expectMatch(t, `{"k":[`+condition+`]}`, MessageAttributes, m, want)
			}
		}
	}
}

// numbers returns a JSON array of n numbers.
func numbers(n int) string { return "[" + strings.Repeat("1,", n-1) + "1]" }

func TestLimitsAreInclusive(t *testing.T) {
	for _, policy := range []string{
		`{"a":` + numbers(150) + `}`,
		`{"a":{"b":` + numbers(75) + `}}`,
		`{"a":[1],"b":[1],"c":[1],"d":[1],"e":[1]}`,
		`{"a":[1],"b":[1],"c":[1],"d":[1],"e":{"f":[1],"g":[1]}}`,
		`{"a":[1],"b":[1],"c":[1],"d":[1],"$or":[{"e":[1]},{"f":[1]}]}`,
		`{"a":[1],"b":[1],"c":[1],"d":[1],"e":[1],"$or":[{"a":[2]},{"b":[2]}]}`,
		`{"s":` + numbers(3) + `,"$or":[{"a":` + numbers(20) + `},{"b":` + numbers(5) + `,"c":` + numbers(6) + `}]}`,
		`{"a":[{"anything-but":` + numbers(1000) + `}]}`,
	} {
		mustParse(t, policy, MessageBody)
	}
}

func TestInvalidPolicies(t *testing.T) {
	for policy, want := range map[string]string{
		`{a}`: "failed to parse JSON", `[]`: "must be a JSON object", `null`: "must be a JSON object", "{\"\xff\":[1]}": "UTF-8",
		`{"a":"x"}`: `"a" must be an object or an array`, `{"a":[]}`: "empty arrays", `{"a":{}}`: "empty objects",
		`{"a":[[1]]}`: "match value must be", `{"a":[{}]}`: "exactly one key", `{"a":[{"prefix":"a","suffix":"b"}]}`: "exactly one key",
		`{"a":[{"prefx":"a"}]}`: `key "a": unrecognized match type "prefx"`, `{"a":[{"suffix":1}]}`: "suffix match pattern must be a string",
		`{"a":[{"exists":"no"}]}`: "either true or false", `{"a":[{"exists":[]}]}`: "either true or false",
		`{"a":[{"cidr":"10.0.0.1"}]}`: "malformed CIDR", `{"a":[{"wildcard":"a**"}]}`: "consecutive", `{"a":[{"wildcard":"a\\"}]}`: "backslash",
		`{"a":[{"anything-but":[]}]}`: "empty arrays", `{"a":[{"anything-but":[[1]]}]}`: "anything-but takes",
		`{"a":[{"anything-but":{"exists":true}}]}`: "unsupported anything-but", `{"a":[{"anything-but":{"prefix":1}}]}`: "must be a string",
		`{"a":[{"numeric":[]}]}`: "numeric takes", `{"a":[{"numeric":[">",1,"<"]}]}`: "numeric takes", `{"a":[{"numeric":[1,"<"]}]}`: "unrecognized numeric",
		`{"a":[{"numeric":["=","1"]}]}`: "must be numeric", `{"a":[{"numeric":["<",5,">",1]}]}`: "first", `{"a":[{"numeric":[">",1,">",2]}]}`: "second",
		`{"a":[{"numeric":[">",3,"<",3]}]}`: "less than its top", `{"$or":[{"a":[1]}]}`: "unrecognized match type",
		`{"a":[1],"b":[1],"c":[1],"d":[1],"e":[1],"f":{"g":[1]}}`:                                 "more than 5 keys",
		`{"a":` + numbers(151) + `}`:                                                              "too complex",
		`{"a":{"b":` + numbers(76) + `}}`:                                                         "too complex",
		`{"a":` + numbers(13) + `,"b":` + numbers(12) + `}`:                                       "too complex",
		`{"s":[1,2],"$or":[{"a":` + numbers(38) + `},{"b":` + numbers(38) + `}]}`:                 "too complex",
		strings.Repeat(`{"a":`, 5000) + `[1]` + strings.Repeat(`}`, 5000):                         "too complex",
		`{"a":["` + strings.Repeat("x", BytesMax) + `"]}`:                                         "longer than",
		strings.Repeat(`{"a":[1],"$or":[{"b":[1]},`, 70) + `{"b":[1]}` + strings.Repeat(`]}`, 70): "more than 5 keys",
	} {
		if _, err := Parse(policy, MessageBody); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%.80s) = %v, want an error with %q", policy, err, want)
		}
	}
	if _, err := Parse(`{"a":{"b":[1]}}`, MessageAttributes); !errors.Is(err, ErrNested) {
		t.Errorf("a nested policy for attributes: %v", err)
	}
	if _, err := Parse(`{"a":{"prefix":"x"}}`, MessageAttributes); err == nil || !strings.Contains(err.Error(), "belong in an array") {
		t.Errorf("a condition without brackets: %v", err)
	}
}

func TestWorkIsLimitedForEachMessage(t *testing.T) {
	p := mustParse(t, `{"a":[`+strings.Repeat(`"x",`, 149)+`"x"]}`, MessageBody)
	m := Message{Body: `{"a":` + numbers(50_000) + `}`}
	for _, want := range []error{nil, nil, ErrTooMuchWork} {
		if matched, err := p.Match(&m); matched || !errors.Is(err, want) {
			t.Fatalf("Match = %v, %v; want false, %v", matched, err, want)
		}
	}
	if m.steps > stepsMax+10 {
		t.Errorf("matching went on for %d steps", m.steps)
	}
}

// The largest number of policies that a topic can have must be able to examine a large message.
func TestOrdinaryLargeMessageIsWithinTheLimit(t *testing.T) {
	record := `{"id":12345,"name":"a name of a usual length","tags":["a","b"],"state":"open"}`
	m := Message{Body: `{"records":[` + strings.Repeat(record+",", (256<<10)/len(record)) + record + `]}`}
	for i := range 200 {
		p := mustParse(t, fmt.Sprintf(`{"records":{"state":["closed","failed"],"id":[%d]}}`, i), MessageBody)
		if matched, err := p.Match(&m); matched || err != nil {
			t.Fatalf("policy %d: %v, %v", i, matched, err)
		}
	}
}

// decode rebuilds the value at a node, as encoding/json would decode it.
func (d *document) decode(at int32) any {
	switch d.kind(at) {
	case '{':
		object := map[string]any{}
		for i := at + 1; i < d.nodes[at].next; i = d.nodes[i+1].next {
			object[decodeString(d.source(i))] = d.decode(i + 1)
		}
		return object
	case '[':
		array := []any{}
		for i := at + 1; i < d.nodes[at].next; i = d.nodes[i].next {
			array = append(array, d.decode(i))
		}
		return array
	}
	return decodeScalar(d.source(at))
}

// FuzzPolicy checks that no input causes a panic, that the index of a body agrees with
// encoding/json, and that an array attribute matches like the same array in a body.
func FuzzPolicy(f *testing.F) {
	for _, c := range bodyCases {
		f.Add(c.policy, c.body)
	}
	for _, c := range conditionCases {
		f.Add(`{"k":[`+c.conditions+`]}`, `[`+strings.ReplaceAll(c.miss, "|", ",")+`]`)
	}
	f.Fuzz(func(t *testing.T, policy, text string) {
		text = strings.ToValidUTF8(text, "?")
		var want map[string]any
		if json.Unmarshal([]byte(text), &want) == nil && want != nil {
			if got := newDocument(text).decode(0); !reflect.DeepEqual(got, any(want)) {
				t.Fatalf("the index has %v, want %v", got, want)
			}
		}
		onBody, err := Parse(policy, MessageBody)
		if err != nil {
			return
		}
		_, _ = onBody.Match(&Message{Body: text})
		onAttributes, err := Parse(policy, MessageAttributes)
		if err != nil {
			return
		}
		m := Message{Body: `{"k":` + text + `}`, Attributes: []Attribute{{"k", "String.Array", text}}}
		a, errA := onAttributes.Match(&m)
		b, errB := onBody.Match(&m)
		if strings.HasPrefix(text, "[") && json.Valid([]byte(text)) && errA == nil && errB == nil && a != b {
			t.Fatalf("the attribute gives %v, and the body gives %v", a, b)
		}
	})
}
