//! Signals in virtual time.

use crate::traced::scenarios::assert_scenarios_hold;

#[test]
#[ignore = "slow"]
fn signals_arrive_as_in_real_time() {
    assert_scenarios_hold("signals");
}
