package fsm

// Tests need a next release to prove that levels work. FeatureLevelTest stands for it. Like a
// real level, it adds an operation and changes a rule: Apply notes the time of each transaction
// in a setting. So a node that followed the rule too early, or not at all, would get another hash
// than the others. No program knows this level unless it calls AddTestLevel.
const (
	// FeatureLevelTest is the level after the newest one.
	FeatureLevelTest = featureNewest + 1
	// OpTest is the operation that FeatureLevelTest adds. It does nothing.
	OpTest OpType = 255

	testLevelSetting = "test-level"
)

// AddTestLevel makes this process know FeatureLevelTest, until undo is called. No state may be
// open during either call. It is for tests, and for the program that is built with the tag
// testlevel.
func AddTestLevel() (undo func()) {
	FeatureCurrent = FeatureLevelTest
	return func() { FeatureCurrent = featureNewest }
}

// testRule is the rule that FeatureLevelTest adds.
func (a *applier) testRule(t *Txn) error {
	if a.meta.FeatureLevel < FeatureLevelTest {
		return nil
	}
	return a.set(key(spaceSetting, testLevelSetting), appendTime(nil, t.Now))
}
