"""Which runs write their log where."""

COVERS = ("sloth/runtime/rotate_run_logs.py", "sloth/runtime/run_event_bus.py")


def test_checks_keep_their_logs_apart(world, sloth):
    for line in ("up", "status", "plan", "recover --dry-run", "recover"):
        assert sloth(*line.split()).exit_code == 0
    folder = world.directory / "data" / "logs" / "demo"
    verbs = [{path.stem.partition("-")[2] for path in each.glob("*.log")} for each in (folder, folder / "checks")]
    assert verbs == [{"up", "recover"}, {"status", "plan", "recover"}]
