//! Brokers that divide a limit round by round, each knowing the others' claims of the round before.

use super::*;

const LIMIT: f64 = 1_200.0;
const ALL: f64 = 1e9;
/// Rounds, each a second, after which a division must have settled.
const SETTLING_ROUNDS: usize = 6;

/// The load that a tenant offers to each broker.
type Load<'a> = (&'a str, &'a [f64]);

struct World {
    demands: Vec<Demands>,
    /// The claims that the active controller has, by broker.
    claims: Vec<Claims>,
    own_limits: BTreeMap<&'static str, f64>,
    is_heard: bool,
}

impl World {
    fn of(brokers: usize) -> Self {
        let (demands, claims) = (vec![Demands::new(); brokers], vec![Claims::new(); brokers]);
        Self { demands, claims, own_limits: BTreeMap::new(), is_heard: true }
    }

    fn division(&self, broker: usize) -> Division {
        let mut sum = Claims::new();
        for (name, amount) in self.claims.iter().enumerate().filter(|(at, _)| *at != broker).flat_map(|(_, it)| it) {
            *sum.entry(name.clone()).or_default() += amount;
        }
        let others = Others { claims: self.is_heard.then_some(&sum), brokers: self.claims.len() };
        Division::new("in", Some(LIMIT), &self.demands[broker], others, |it| self.own_limits.get(it).copied())
    }

    /// Returns what each tenant got on each broker.
    fn round(&mut self, loads: &[Load<'_>]) -> Vec<Vec<u64>> {
        let divisions: Vec<_> = (0..self.claims.len()).map(|broker| self.division(broker)).collect();
        for (claims, demands) in self.claims.iter_mut().zip(&mut self.demands) {
            claims.clear();
            claim("in", &std::mem::take(demands), claims);
        }
        let mut serve = |tenant: &str, broker: usize, offered: f64| {
            let rate = divisions[broker].rate(tenant, self.own_limits.get(tenant).copied()).amount;
            let demand = if offered >= rate { Demand::Hungry } else { Demand::Used(offered as u64) };
            self.demands[broker].extend((offered > 0.0).then(|| (tenant.into(), demand)));
            offered.min(rate).round() as u64
        };
        let got = loads.iter().map(|(tenant, offered)| {
            offered.iter().enumerate().map(|(broker, offered)| serve(tenant, broker, *offered)).collect()
        });
        got.collect()
    }

    /// The division after it has settled, which must then stay.
    #[track_caller]
    fn settled(&mut self, loads: &[Load<'_>]) -> Vec<Vec<u64>> {
        (0..SETTLING_ROUNDS).for_each(|_| drop(self.round(loads)));
        let got = self.round(loads);
        (0..10).for_each(|_| assert_eq!(self.round(loads), got));
        got
    }
}

#[test]
fn a_load_within_the_limit_is_never_held_back() {
    let mut world = World::of(3);
    for _ in 0..10 {
        let got = world.round(&[("a", &[900.0, 10.0, 0.0]), ("b", &[0.0, 100.0, 100.0])]);
        assert_eq!(got, [[900, 10, 0], [0, 100, 100]]);
    }
}

#[test]
fn the_limit_follows_a_skewed_load_as_it_moves() {
    let mut world = World::of(3);
    assert_eq!(world.settled(&[("a", &[ALL, ALL, ALL])]), [[400, 400, 400]]);
    assert_eq!(world.settled(&[("a", &[ALL, 100.0, 0.0])]), [[1_100, 100, 0]]);
    assert_eq!(world.settled(&[("a", &[0.0, 200.0, ALL])]), [[0, 200, 1_000]]);
    assert_eq!(world.settled(&[("a", &[900.0, 800.0, 0.0])]), [[600, 600, 0]]);
}

#[test]
fn a_flooding_tenant_takes_only_what_the_others_leave() {
    let (mut world, flood) = (World::of(3), ("flood", &[ALL; 3][..]));
    assert_eq!(world.settled(&[flood]), [[400; 3]]);
    assert_eq!(world.round(&[flood, ("small", &[300.0, 0.0, 0.0])])[1], [300, 0, 0], "from its first second");
    assert_eq!(world.settled(&[flood, ("small", &[300.0, 0.0, 0.0])]), [[300; 3], [300, 0, 0]]);
    assert_eq!(world.settled(&[flood, ("large", &[ALL, 0.0, 0.0])]), [[200; 3], [600, 0, 0]]);
}

#[test]
fn the_own_limit_of_a_tenant_does_not_grow_with_the_brokers() {
    for brokers in [1, 2, 10] {
        let (mut world, flood) = (World::of(brokers), vec![ALL; brokers]);
        world.own_limits.insert("a", 200.0);
        let got = world.settled(&[("a", &flood), ("b", &flood)]);
        assert_eq!(got.iter().map(|it| it.iter().sum()).collect::<Vec<u64>>(), [200, 1_000]);
        assert!(world.division(0).rate("a", Some(200.0)).is_by_own_limit);
    }
}

#[test]
fn a_broker_without_answers_keeps_to_an_even_part() {
    let mut world = World::of(3);
    world.own_limits.insert("b", 300.0);
    world.settled(&[("a", &[ALL, 0.0, 0.0])]);
    world.is_heard = false;
    assert_eq!(world.settled(&[("a", &[ALL; 3]), ("b", &[ALL; 3])]), [[300; 3], [100; 3]]);
}

#[test]
fn any_steady_load_settles_near_the_limit() {
    let mut seed = 7_u64;
    let mut next = |below: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % below
    };
    let mut world = World::of(4);
    for _ in 0..200 {
        let offered = [(); 3].map(|()| [(); 4].map(|()| [0.0, next(100) as f64, next(1_000) as f64][next(3) as usize]));
        let loads = [("a", &offered[0][..]), ("b", &offered[1]), ("c", &offered[2])];
        (0..SETTLING_ROUNDS + 2).for_each(|_| drop(world.round(&loads)));
        let got = world.round(&loads).iter().flatten().sum::<u64>() as f64;
        let due = offered.iter().flatten().sum::<f64>().min(LIMIT);
        assert!((got - due).abs() <= 0.1 * LIMIT, "{got} of {offered:?}");
    }
}

#[test]
fn claims_are_bounded_and_tenants_without_a_name_still_count() {
    let names: Vec<_> = (0..600).map(|number| format!("User:a/{number}")).collect();
    let loads: Vec<_> = names.iter().map(|name| (name.as_str(), &[ALL, ALL][..])).collect();
    let mut world = World::of(2);
    (0..3).for_each(|_| drop(world.round(&loads)));
    assert_eq!(world.claims[0].len(), MAX_CLAIMING_TENANTS + 1);
    let division = world.division(0);
    let here: f64 = names.iter().map(|name| division.rate(name, None).amount).sum();
    assert!((0.25 * LIMIT..=0.5 * LIMIT).contains(&here), "{here}");
}

#[test]
fn a_count_is_what_the_others_leave_but_at_least_an_even_part() {
    let count = |tenant, own_limit| {
        let claims = Claims::from([("connections/used/a".into(), 6)]);
        let here = Demands::from([("a".into(), Demand::Used(3)), ("b".into(), Demand::Used(1))]);
        let others = Others { claims: Some(&claims), brokers: 2 };
        Division::new("connections", Some(10.0), &here, others, |_| None).count(tenant, own_limit).amount
    };
    assert_eq!([count("a", None), count("b", None), count("new", None), count("a", Some(4.0))], [3.0, 5.0, 4.0, 0.0]);
}
