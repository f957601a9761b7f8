package query

import (
	"errors"
	"testing"
)

func TestWhatIsNotUnderstoodIsRefused(t *testing.T) {
	for query, name := range map[string]string{
		`_filter=x`: "_filter", `_limt=1`: "_limt", `_status=old`: "_status", `_since_revision=5`: "_since_revision",
		`_group=a`: "_group", `+_limit=1`: " _limit", `a+=1`: "a ", `min_=1`: "min_", `=1`: "",
		`not_"a=1`: `not_"a`, `"a"."b"=1`: `"a"."b"`, `_sort=-`: "_sort", `_sort="a`: "_sort", `_fields="a`: "_fields",
		`not_a=1&not_a=2`: "not_a", `has_a=False`: "has_a", `none=[{"has_a":"false"}]`: "none[0].has_a",
		`exclude_a=["x","y"]`: "exclude_a",
	} {
		var bad *Error
		if _, err := Parse(query, testOptions); !errors.As(err, &bad) || bad.Details[0].Name != name {
			t.Errorf("%s: %v, want an error at %q", query, err, name)
		}
	}
	if !mustParse(t, `_expected="1"&_=2&_consistency=stale&_sort=`).Unfiltered() {
		t.Error("what clients add is not ignored")
	}
}

func TestNamesAndListsWithoutQuotes(t *testing.T) {
	o := Object{Data: mustCanonical(t, `{"US Gross":3,"ราคา้":3,"_x":"a,b","a.b":1,"a":{"b":2},"t":[1,2]}`)}
	for query, want := range map[string]bool{
		`min_US+Gross=3`: true, `gt_US+Gross=3`: false, `max_ราคา้=3`: true, `none=[{"has_US Gross":true}]`: false,
		`"_x"=a,b`: true, `exclude__x=c,"a,b"`: false, `exclude_a.b=1,2&exclude_a.b=3`: false,
		`a.b=2&"a\u002eb"=1`: true, `contains_t=1&contains_t=[2]`: true,
	} {
		if mustParse(t, query).Match(o) != want {
			t.Errorf("%s: want %v", query, want)
		}
	}
	for _, order := range []string{`US+Gross,-"a,b"`, `["US Gross", "-a,b"]`, `US+Gross&_sort=-"a,b"`} {
		q := mustParse(t, "_sort="+order)
		by := mustParse(t, q.NextPage("")).Sort
		if by[0].Field != "US Gross" || by[1].Field != "a,b" || !by[1].Desc {
			t.Errorf("%s: %+v", order, by)
		}
	}
}

// A DELETE sorts lean objects, and a GET whole ones.
func TestLeanObjectsKeepTheirOrder(t *testing.T) {
	q := mustParse(t, `_sort=a.b,a.b.c.d,"a\u002eb"`)
	whole := Object{Data: mustCanonical(t, `{"a":{"b":{"c.d":1}},"a.b":{}}`)}
	if a, b := q.row(whole), q.row(q.Lean(whole)); q.compare(&a, &b) != 0 {
		t.Errorf("%s became %s", a.keys, b.keys)
	}
}

func TestGroupsRefuseWhatShapesAPage(t *testing.T) {
	for query, name := range map[string]string{
		"_group=a&_sort=-count": "_sort", "_sum=a&_sort=a": "_sort", "_group=a&_fields=count": "_fields",
	} {
		var bad *Error
		if _, err := Parse(query, fullOptions()); !errors.As(err, &bad) || bad.Details[0].Name != name {
			t.Errorf("%s: %v, want an error at %q", query, err, name)
		}
	}
	if _, err := Parse("_sort=-last_modified&_group=a", fullOptions()); err != nil {
		t.Errorf("as kinto.js sends it: %v", err)
	}
}

func TestDeleteRefusesWhatWouldSpareNothing(t *testing.T) {
	o := testOptions
	o.Delete = true
	for query, name := range map[string]string{
		`exclude_id[]=a&exclude_id[]=b`: "exclude_id[]", `exclude_id[0]=a`: "exclude_id[0]", `not_s[]=x`: "not_s[]",
		`min_n[gte]=2`: "min_n[gte]", `gt_n>=2`: "gt_n>", `has_s!=false`: "has_s!", `gt_n>2`: "gt_n>2",
		`all=[{"not_s":"x","not_s":"y"}]`: "all", `none=[{"any":[{"a":1,"\u0061":2}]}]`: "none",
		`exclude_id=a,+b`: "exclude_id", `exclude_id=a+,b`: "exclude_id", `exclude_id[0][id]=a`: "exclude_id[0][id]",
		`exclude_id=['a','b']`: "exclude_id", `exclude_id="a,b`: "exclude_id",
		`not_a[x]=1`: "not_a[x]", `exclude_id.0=a`: "exclude_id.0", `_consistency=bad`: "_consistency",
		`_limit=0`: "_limit", `_limit=`: "_limit", `_limit=null`: "_limit", `_before=null`: "_before", `_fields="x`: "_fields",
	} {
		var bad *Error
		if _, err := Parse(query, o); !errors.As(err, &bad) || bad.Details[0].Name != name {
			t.Errorf("%s: %v, want an error at %q", query, err, name)
		}
	}
	for _, query := range []string{`exclude_"id[]"=a`, `min_"weight[kg]"=1`, `max_weight[kg]=1`, `tags[0]=a`, `"a>b"=`, `exclude_n=1,+2`, `_since=0&_before="1"`, `all=[{"not_s[]":1e2}]`} {
		if _, err := Parse(query, o); err != nil {
			t.Errorf("%s: %v", query, err)
		}
	}
}
