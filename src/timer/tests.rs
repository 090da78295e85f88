//! Tests of the wheel.

use std::collections::BTreeMap;
use std::iter;

use fastrand::Rng;

use super::*;

const TICK: u64 = 1 << TICK_BITS;
const ROTATION: u64 = TICK * SLOTS as u64;

const fn at(micros: u64) -> Instant {
    Instant::from_micros(micros)
}

/// Returns a wheel whose timers have these deadlines, and their keys. The value of a timer is its index.
fn wheel_with(deadlines: &[u64]) -> (Wheel<usize>, Vec<TimerKey>) {
    let mut wheel = Wheel::new();
    let keys = deadlines.iter().enumerate().map(|(index, &micros)| wheel.insert(at(micros), index)).collect();
    (wheel, keys)
}

/// Removes the timers that are due at `now`, and returns their values.
fn expired(wheel: &mut Wheel<usize>, now: u64) -> Vec<usize> {
    iter::from_fn(|| wheel.pop_expired(at(now))).map(|(_, value)| value).collect()
}

fn is_occupied<T>(wheel: &Wheel<T>, slot: usize) -> bool {
    wheel.occupied[slot / WORD] >> (slot % WORD) & 1 == 1
}

#[test]
fn an_empty_wheel_has_no_deadline() {
    let mut wheel = Wheel::<()>::default();
    assert!(wheel.is_empty());
    assert_eq!(wheel.len(), 0);
    assert_eq!(wheel.next_deadline(), None);
    assert_eq!(wheel.pop_expired(Instant::END), None);
}

#[test]
fn a_timer_fires_at_its_microsecond_and_not_before() {
    for deadline in [1, TICK - 1, TICK, TICK + 1, ROTATION - 1, ROTATION, 5 * ROTATION + 7, u64::MAX] {
        let (mut wheel, _) = wheel_with(&[deadline]);
        assert_eq!(wheel.next_deadline(), Some(at(deadline)));
        assert_eq!(wheel.pop_expired(at(deadline - 1)), None);
        assert_eq!(wheel.pop_expired(at(deadline)), Some((at(deadline), 0)));
        assert!(wheel.is_empty());
    }
}

#[test]
fn timers_fire_in_order_within_a_tick_and_across_ticks_and_rotations() {
    let (mut wheel, _) = wheel_with(&[2 * ROTATION, 9, ROTATION + 5, TICK, 5, ROTATION - 1]);
    assert_eq!(expired(&mut wheel, 2 * ROTATION), [4, 1, 3, 5, 2, 0]);
}

#[test]
fn equal_deadlines_fire_in_the_order_of_their_inserts() {
    let (mut wheel, keys) = wheel_with(&[7; 5]);
    // The new timer reuses the lowest index of the slab.
    wheel.cancel(keys[0]);
    wheel.insert(at(7), 5);
    assert_eq!(expired(&mut wheel, 7), [1, 2, 3, 4, 5]);
}

#[test]
fn a_held_timer_is_due_only_after_its_release_and_later_by_the_delay() {
    let (mut wheel, _) = wheel_with(&[20]);
    wheel.hold(at(5), 1);
    wheel.hold(at(5), 2);
    assert_eq!(expired(&mut wheel, 20), [0]);
    assert_eq!((wheel.len(), wheel.next_deadline()), (2, None));

    wheel.release(Duration::from_micros(ROTATION));
    assert_eq!(wheel.pop_expired(at(ROTATION + 4)), None);
    assert_eq!(expired(&mut wheel, ROTATION + 5), [1, 2]);
}

#[test]
fn a_held_timer_can_be_cancelled_before_and_after_its_release() {
    let mut wheel = Wheel::new();
    let keys = [0, 1].map(|value| wheel.hold(at(5), value));
    assert_eq!(wheel.cancel(keys[0]), Some(0));
    // This timer reuses the index of the cancelled one.
    wheel.insert(at(6), 2);

    wheel.release(Duration::from_micros(10));
    assert_eq!(keys.map(|key| wheel.deadline(key)), [None, Some(at(15))]);
    assert_eq!(wheel.cancel(keys[1]), Some(1));
    assert_eq!(expired(&mut wheel, 6), [2]);
    assert!(wheel.is_empty());
}

#[test]
fn a_suspended_timer_keeps_its_key_and_its_order_but_is_not_due() {
    let (mut wheel, keys) = wheel_with(&[5, 5, 5, 6, 7]);
    // The search makes the first timer the parent of the others.
    assert_eq!(wheel.first_expired(at(9)), Some((at(5), keys[0])));
    for index in [0, 1, 3] {
        wheel.suspend(keys[index]);
    }
    wheel.insert(at(5), 5);
    assert_eq!(expired(&mut wheel, 9), [2, 5, 4]);
    assert_eq!((wheel.len(), wheel.next_deadline()), (3, None));

    assert_eq!(wheel.cancel(keys[3]), Some(3));
    for index in [3, 1, 0] {
        wheel.start(keys[index], at(5));
    }
    assert_eq!(expired(&mut wheel, 9), [0, 1]);
    assert!(wheel.is_empty());
}

#[test]
fn a_timer_of_a_later_rotation_does_not_fire_with_its_slot() {
    let (mut wheel, _) = wheel_with(&[5, ROTATION + 5]);
    assert_eq!(expired(&mut wheel, ROTATION + 4), [0]);
    assert_eq!(expired(&mut wheel, ROTATION + 5), [1]);
}

#[test]
fn a_deadline_that_has_passed_is_due_at_once_and_before_later_ones() {
    let (mut wheel, _) = wheel_with(&[ROTATION, ROTATION + 1]);
    assert_eq!(expired(&mut wheel, ROTATION), [0]);

    wheel.insert(at(3), 2);
    assert_eq!(wheel.next_deadline(), Some(at(3)));
    assert_eq!(expired(&mut wheel, ROTATION + 1), [2, 1]);
}

#[test]
fn timers_can_be_started_and_cancelled_between_pops() {
    let (mut wheel, keys) = wheel_with(&[1, 2, 4]);
    assert_eq!(wheel.pop_expired(at(9)), Some((at(1), 0)));

    assert_eq!(wheel.cancel(keys[1]), Some(1));
    wheel.insert(at(3), 3);
    assert_eq!(expired(&mut wheel, 9), [3, 2]);
}

#[test]
fn a_stale_key_cancels_nothing() {
    let (mut wheel, keys) = wheel_with(&[1]);
    assert_eq!(wheel.cancel(keys[0]), Some(0));
    assert_eq!(wheel.cancel(keys[0]), None);

    let key = wheel.insert(at(1), 1);
    assert_eq!(key.index, keys[0].index);
    assert_eq!(wheel.cancel(keys[0]), None);

    assert_eq!(expired(&mut wheel, 1), [1]);
    assert_eq!(wheel.cancel(key), None);
}

#[test]
fn the_next_deadline_follows_each_cancel() {
    let deadlines = [1, 2, TICK, 70 * TICK, ROTATION - 1, ROTATION + 1, 9 * ROTATION, u64::MAX];
    let (mut wheel, keys) = wheel_with(&deadlines);
    for (deadline, key) in deadlines.into_iter().zip(keys) {
        assert_eq!(wheel.next_deadline(), Some(at(deadline)));
        wheel.cancel(key);
    }
    assert_eq!(wheel.next_deadline(), None);
}

#[test]
fn any_entry_of_a_heap_can_be_cancelled() {
    for cancelled in 1..8 {
        let (mut wheel, keys) = wheel_with(&[0, 1, 2, 3, 4, 5, 6, 7]);
        // The first pop melds the slot into a heap.
        assert_eq!(expired(&mut wheel, 0), [0]);

        assert_eq!(wheel.cancel(keys[cancelled]), Some(cancelled));
        let others: Vec<_> = (1..8).filter(|&value| value != cancelled).collect();
        assert_eq!(expired(&mut wheel, 7), others);
    }
}

#[test]
fn the_search_wraps_around_to_the_slots_before_its_start() {
    // Slots 5, 2 and 3 share a word of the bitmap. Slot 100 comes between them in the search.
    let (mut wheel, _) = wheel_with(&[5 * TICK, ROTATION + 3 * TICK, 100 * TICK, ROTATION + 2 * TICK]);
    assert_eq!(expired(&mut wheel, 2 * ROTATION), [0, 2, 3, 1]);
}

#[test]
fn the_smallest_bound_is_next_if_this_rotation_has_no_timer() {
    let (mut wheel, _) =
        wheel_with(&[0, 7 * ROTATION + TICK, 3 * ROTATION + 2 * TICK, 5 * ROTATION + 3 * TICK]);
    assert_eq!(expired(&mut wheel, 8 * ROTATION), [0, 2, 3, 1]);
}

#[test]
fn a_deadline_one_rotation_ahead_is_not_in_this_rotation() {
    let (mut wheel, _) = wheel_with(&[0, ROTATION, TICK]);
    assert_eq!(expired(&mut wheel, ROTATION), [0, 2, 1]);
}

#[test]
fn a_slot_is_occupied_until_its_last_timer_is_removed() {
    let (mut wheel, keys) = wheel_with(&[70 * TICK, ROTATION + 70 * TICK, 71 * TICK]);
    wheel.cancel(keys[0]);
    assert!(is_occupied(&wheel, 70));

    wheel.cancel(keys[1]);
    assert!(!is_occupied(&wheel, 70));
    assert!(is_occupied(&wheel, 71));
}

#[test]
fn a_bound_is_exact_until_its_deadline_is_removed() {
    let mut bound = Bound::NONE;
    bound.insert(at(5));
    bound.insert(at(6));
    bound.remove(at(6));
    assert_eq!((bound.deadline, bound.exact), (at(5), true));

    bound.remove(at(5));
    bound.remove(at(7));
    assert_eq!((bound.deadline, bound.exact), (at(5), false));

    bound.insert(at(5));
    assert_eq!((bound.deadline, bound.exact), (at(5), true));
}

#[test]
fn a_pop_before_the_bound_of_the_current_slot_does_not_search() {
    let (mut wheel, keys) = wheel_with(&[5, 9 * TICK]);
    wheel.cancel(keys[0]);
    assert_eq!(wheel.pop_expired(at(6)), None);
    assert!(!wheel.earliest.exact);
}

/// Returns a deadline near `now`, equal to another one, in a later rotation, in the past, or the first or last instant.
fn random_deadline(rng: &mut Rng, now: u64) -> Instant {
    let delay = match rng.u8(..10) {
        0..3 => rng.u64(..4 * TICK),
        3 => rng.u64(..4),
        4 => rng.u64(..2 * ROTATION),
        5 | 6 => rng.u64(..4) * ROTATION + rng.u64(..3),
        7 => rng.u64(..),
        8 => return at(now.saturating_sub(rng.u64(..2 * ROTATION))),
        _ => return if rng.bool() { Instant::START } else { Instant::END },
    };
    at(now.saturating_add(delay))
}

#[test]
fn a_wheel_behaves_like_a_sorted_map() {
    for seed in 0..2_000 {
        let mut rng = Rng::with_seed(seed);
        let mut wheel = Wheel::new();
        let mut model = BTreeMap::new();
        let mut stale_keys = Vec::new();
        let mut now = 0_u64;

        for value in 0..rng.u64(..200) {
            match rng.u8(..16) {
                0..8 => {
                    let deadline = random_deadline(&mut rng, now);
                    model.insert((deadline, value), wheel.insert(deadline, value));
                }
                8..11 if !model.is_empty() => {
                    let (deadline, value) = *model.keys().nth(rng.usize(..model.len())).unwrap();
                    let key = model.remove(&(deadline, value)).unwrap();
                    assert_eq!(wheel.cancel(key), Some(value), "seed {seed}");
                    stale_keys.push(key);
                }
                8..13 => {
                    let step_max = [3 * TICK, ROTATION, 10_000 * ROTATION][rng.usize(..3)];
                    now = now.saturating_add(rng.u64(..step_max));
                }
                _ => {
                    for _ in 0..rng.u8(..8) {
                        let due = model.keys().next().copied().filter(|&(deadline, _)| deadline <= at(now));
                        assert_eq!(wheel.pop_expired(at(now)), due, "seed {seed}");
                        if let Some(timer) = due {
                            stale_keys.extend(model.remove(&timer));
                        }
                    }
                }
            }

            if let Some(&stale) = rng.choice(&stale_keys) {
                assert_eq!(wheel.cancel(stale), None, "seed {seed}");
            }
            let earliest = model.keys().next().map(|&(deadline, _)| deadline);
            assert_eq!((wheel.next_deadline(), wheel.len()), (earliest, model.len()), "seed {seed}");
        }

        for (slot, list) in wheel.slots.iter().enumerate() {
            assert_eq!(is_occupied(&wheel, slot), list.first != NIL, "seed {seed}");
        }
    }
}

/// Few calls of `next_deadline` let recent timers stay without a slot.
#[test]
fn released_timers_behave_like_a_sorted_map() {
    for seed in 0..2_000 {
        let mut rng = Rng::with_seed(seed);
        let mut wheel = Wheel::new();
        let (mut running, mut held) = (BTreeMap::new(), Vec::new());
        let mut now = 0;

        for value in 0..100 {
            let deadline = at(now + rng.u64(..4) * TICK / 2);
            let earliest = running.keys().next().copied();
            let due = earliest.filter(|&(deadline, _)| deadline <= at(now));
            match rng.u8(..16) {
                0 => _ = running.insert((deadline, value), wheel.insert(deadline, value)),
                1..5 => held.push((deadline, value, wheel.hold(deadline, value))),
                5..7 => {
                    let delay = Duration::from_micros(rng.u64(..2) * TICK);
                    wheel.release(delay);
                    running.extend(
                        held.drain(..).map(|(deadline, value, key)| ((deadline + delay, value), key)),
                    );
                }
                7 if !held.is_empty() => {
                    let (_, value, key) = held.swap_remove(rng.usize(..held.len()));
                    assert_eq!(wheel.cancel(key), Some(value), "seed {seed}");
                }
                7..11 if !running.is_empty() => {
                    let timer = *running.keys().nth(rng.usize(..running.len())).unwrap();
                    assert_eq!(wheel.cancel(running.remove(&timer).unwrap()), Some(timer.1), "seed {seed}");
                }
                7..12 => now += TICK / 2,
                12 => assert_eq!(wheel.next_deadline(), earliest.map(|timer| timer.0), "seed {seed}"),
                13 => assert_eq!(wheel.has_expired(at(now)), due.is_some(), "seed {seed}"),
                _ => {
                    assert_eq!(wheel.pop_expired(at(now)), due, "seed {seed}");
                    running.retain(|&timer, _| Some(timer) != due);
                }
            }
            assert_eq!(wheel.len(), running.len() + held.len(), "seed {seed}");
        }
    }
}

#[test]
fn the_next_release_gives_recent_timers_their_slots() {
    let mut wheel = Wheel::new();
    let [cancelled, _] = [7, 5].map(|deadline| wheel.hold(at(deadline), ()));
    wheel.release(Duration::ZERO);
    wheel.cancel(cancelled);
    assert_eq!((wheel.next_deadline(), wheel.has_expired(at(4)), wheel.running), (Some(at(5)), false, 0));

    wheel.hold(at(9), ());
    wheel.release(Duration::ZERO);
    assert_eq!((wheel.running, wheel.recent.running), (1, 1));
}

/// This test takes minutes if an operation visits all timers of a slot.
#[test]
#[ignore = "slow"]
fn many_timers_in_one_slot_are_as_fast_as_a_heap() {
    const CROWD: u64 = 200_000;
    let crowds: [fn(u64) -> u64; 4] =
        [|_| ROTATION - 1, |i| i % TICK, |i| i * ROTATION, |i| (CROWD - i) * ROTATION];
    for crowd in crowds {
        let mut wheel = Wheel::new();
        let deadlines = (0..CROWD).map(|i| at(crowd(i * 7_919 % CROWD)));
        let mut keys: Vec<_> = deadlines.map(|deadline| wheel.insert(deadline, ())).collect();
        keys.sort_by_key(|key| wheel.entries[key.index as usize].deadline);

        for (n, key) in keys.into_iter().enumerate() {
            let next = wheel.next_deadline().expect("timers are left");
            if n % 2 == 0 {
                assert!(wheel.cancel(key).is_some());
            } else {
                let (deadline, ()) = wheel.pop_expired(next).expect("one is due");
                wheel.insert(deadline + Duration::from_micros(3 * ROTATION), ());
                wheel.cancel(key);
            }
        }
    }
}

#[test]
fn memory_is_freed_after_a_burst() {
    for one_by_one in [true, false] {
        let mut wheel = Wheel::new();
        let keys: Vec<_> = (0..1_000_000).map(|i| wheel.insert(at(i * 5), false)).collect();
        // A timer at the end of the slab that is always pending, as in a real node.
        wheel.insert(at(0), true);

        if one_by_one {
            for key in keys {
                assert!(wheel.cancel(key).is_some());
            }
        } else {
            while let Some((deadline, restarts)) = wheel.pop_expired(at(5_000_000)) {
                if restarts {
                    wheel.insert(deadline + Duration::from_micros(TICK), true);
                }
            }
        }

        assert_eq!(wheel.len(), 1);
        let (deadline, _) = wheel.pop_expired(Instant::END).expect("the last one");
        wheel.insert(deadline, true);
        assert!(wheel.entries.capacity() <= CAPACITY_KEPT, "{}", wheel.entries.capacity());
    }
}

#[test]
fn the_keys_of_a_cancelled_burst_are_freed() {
    for is_released_first in [true, false] {
        let mut wheel = Wheel::new();
        let keys: Vec<_> = (0..=CAPACITY_KEPT).map(|_| wheel.hold(at(5), ())).collect();
        if is_released_first {
            wheel.release(Duration::ZERO);
        }
        assert!(keys.into_iter().all(|key| wheel.cancel(key).is_some()));
        wheel.release(Duration::ZERO);
        assert!(wheel.held.capacity().max(wheel.recent.keys.capacity()) <= CAPACITY_KEPT);
    }
}

#[test]
fn memory_in_regular_use_is_kept() {
    let mut wheel = Wheel::new();
    for round in 0..3 {
        let keys: Vec<_> = (0..CAPACITY_KEPT).map(|_| wheel.insert(at(round), ())).collect();
        assert_eq!(wheel.entries.capacity(), CAPACITY_KEPT);
        for key in keys {
            wheel.cancel(key);
        }
    }
    assert_eq!((wheel.len(), wheel.entries.capacity()), (0, CAPACITY_KEPT));
}

#[test]
fn memory_is_freed_when_less_than_a_quarter_is_in_use() {
    let (mut wheel, mut keys) = wheel_with(&vec![0; 4 * CAPACITY_KEPT]);
    for key in keys.drain(CAPACITY_KEPT..) {
        wheel.cancel(key);
    }
    assert_eq!(wheel.entries.capacity(), 4 * CAPACITY_KEPT);

    wheel.cancel(keys[CAPACITY_KEPT - 1]);
    assert_eq!(wheel.entries.capacity(), CAPACITY_KEPT - 1);
}

#[test]
fn the_slab_is_scanned_again_only_after_as_many_removals_as_timers_remain() {
    let (mut wheel, mut keys) = wheel_with(&vec![0; 4 * CAPACITY_KEPT]);
    // The last timer keeps the first scan from freeing anything.
    let last = keys.pop().unwrap();
    for key in keys.drain(CAPACITY_KEPT - 2..) {
        wheel.cancel(key);
    }
    assert_eq!(wheel.len(), CAPACITY_KEPT - 1);

    wheel.cancel(last);
    while wheel.len() >= CAPACITY_KEPT / 2 {
        assert_eq!(wheel.entries.capacity(), 4 * CAPACITY_KEPT);
        wheel.cancel(keys.pop().unwrap());
    }
    assert_eq!(wheel.entries.capacity(), wheel.len());
}

#[test]
fn a_timer_is_shared_until_its_release_or_a_later_timer_with_its_deadline() {
    let [deadline, other] = [5, 9].map(Instant::from_micros);
    let ends: [fn(&mut Wheel<()>, Instant); 3] = [
        |wheel, _| wheel.release(Duration::ZERO),
        |wheel, deadline| _ = wheel.hold(deadline, ()),
        |wheel, deadline| _ = wheel.insert(deadline, ()),
    ];
    for end in ends {
        let mut wheel = Wheel::new();
        let key = wheel.hold_shared(deadline, ());
        wheel.hold(other, ());
        assert_eq!(wheel.join_shared(deadline), Some((key, &mut ())));
        wheel.hold(other, ());
        end(&mut wheel, deadline);
        assert_eq!(wheel.join_shared(deadline), None);
    }
}
