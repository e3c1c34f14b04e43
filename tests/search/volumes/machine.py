"""What an operator does and suffers, and what must hold afterwards. Only files on disks and printed text are judged."""

import re
import sys
from itertools import count
from pathlib import Path
from typing import NamedTuple

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from sloth.backup.manifest import split_signature
from sloth.backup.query_node_volumes import list_kept_volumes
from tests.search.volumes.shop import Shop

CLAIMS = st.sampled_from(["orders", "photos"])
WORKERS = st.sampled_from(["work-1", "work-2"])
# A number of steps, or a part of a step's title: the moments at which data has one copy are few among many.
MOMENTS = st.sampled_from(
    ["deleted work", "made work", "dismiss", "record the volume backup", "unpack ", "in place", "download", "halt"]
)
KILLS = st.none() | MOMENTS | st.integers(0, 90)
ASKING = ("up", "recover", "nodes replace", "nodes add", "backup restore", "volumes restore", "certs rotate")
NOISES = ["echo Welcome", "printf 'no newline'", "echo warning >&2", "trap 'echo Goodbye' EXIT"]


class Export(NamedTuple):
    """An export's file, and what existed when it was written."""

    file: Path
    machines: set
    waiting_copies: set


def kill_at(moment):
    if isinstance(moment, str):
        return lambda title: moment in title
    steps = count()
    return lambda _: next(steps) == moment


def hint_in(output):
    """Return the last advised command without `sloth`, confirmed if it asks."""
    hints = re.findall(r"^next: sloth (.+)$", output, re.MULTILINE)
    if not hints or hints[-1].startswith(("kube", "ssh", "backup verify", "down")):
        return ""
    return f"{hints[-1]} --yes" if hints[-1].startswith(ASKING) and "--yes" not in hints[-1] else hints[-1]


class Volumes(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.shop = Shop()
        self.owed = {}  # file that nobody agreed to lose -> its claim
        self.displaced = set()  # files that a restore may have taken out of their claim
        self.last_folder = {}  # file -> the folder in which it was last seen
        self.backups = {}  # name -> claim -> its files then
        self.copies = {}  # undamaged file of a backup -> its claim
        self.hint = ""
        self.unknown_machines = set()  # those that are newer than the imported export
        self.stranded = {}  # waiting copy that is newer than the imported export -> the files that only it has
        self.export()

    def teardown(self):
        with self.shop:
            try:
                if sys.exc_info()[0] is None:
                    self.check()
            finally:
                if isinstance(sys.exc_info()[1], Exception):
                    print(*self.shop.history, sep="\n")

    def command(self, line, kill=None, *, agrees=False):
        """Run a command. With `agrees`, the user gives up what it names."""
        claims = {folder: claim for claim, (_, folder) in self.shop.claims().items()}
        for (_, folder), files in sorted(self.shop.folders().items(), key=lambda item: item[0][1] in claims):
            self.last_folder |= dict.fromkeys(files, folder)
        if " restore" in line:
            self.displaced |= set(self.owed)
        done = self.shop.run(line, kill_at(kill))
        self.hint = hint_in(done.output)
        if agrees and (done.exit_code == 0 or self.shop.killed):
            losses = re.sub(r"(PVC|stray directory) \S+ from work-\d+", "", done.output)  # a move gives nothing up
            words = set(re.findall(r"[\w.-]+", losses))
            for file in list(self.owed):
                folder = self.last_folder[file]
                if {folder, claims.get(folder)} & words or "cannot tell which volumes are lost" in done.output:
                    del self.owed[file]
        return done

    @initialize(node=WORKERS, backed_up=st.booleans())
    def begin(self, node, backed_up):
        self.write("orders", node)
        if backed_up:
            self.back_up()
            self.write("orders", node)

    @rule(claim=CLAIMS, node=WORKERS)
    def write(self, claim, node):
        node = self.shop.claims().get(claim, (node,))[0]
        if node not in self.shop.schedulable():
            return
        if claim not in self.shop.claims():
            self.shop.provision(claim, node)
        if self.shop.read(claim) is not None:
            self.owed[self.shop.write(claim)] = claim

    @rule(flags=st.sampled_from(["--volumes", "--volumes", "--no-volumes"]), kill=KILLS)
    def back_up(self, flags="--volumes", kill=None):
        before = set(self.shop.place.glob("*.json"))
        self.command(f"backup create {flags}", kill)
        for manifest in set(self.shop.place.glob("*.json")) - before:
            self.backups[manifest.stem] = {claim: self.shop.read(claim) for claim in self.shop.claims() if flags == "--volumes"}
            for copy in split_signature(manifest.read_bytes()).manifest.volumes:
                if copy.claim:
                    self.copies[self.shop.place / copy.file] = copy.claim.removeprefix("default/")

    @precondition(lambda self: self.backups)
    @rule()
    def prune(self):
        had_copy = set(self.copies.values()) & set(self.shop.claims())
        self.command("backup prune --yes")
        self.copies = {file: claim for file, claim in self.copies.items() if file.exists()}
        assert had_copy <= set(self.copies.values()), "prune deleted the last whole copy of a claim"

    @precondition(lambda self: self.backups)
    @rule(oldest=st.booleans(), kill=KILLS)
    def restore_cluster(self, oldest=False, kill=None):
        done = self.command(f"backup restore {min(self.backups) if oldest else ''} --yes", kill)
        for claim in self.shop.claims() if done.exit_code == 0 else ():
            named = [line for line in done.stdout.splitlines() if claim in line and "keep their data" not in line]
            assert self.shop.read(claim) or named, f"the restore left {claim} without data, and did not say so"

    @precondition(lambda self: self.backups)
    @rule(claim=CLAIMS, kill=KILLS)
    def restore_claim(self, claim, kill=None):
        self.command(f"volumes restore default/{claim} --yes", kill)

    @rule(node=WORKERS, kill=KILLS)
    def replace(self, node, kill=None):
        self.command(f"nodes replace {node} --keep-volumes --yes", kill)

    @rule(verb=st.sampled_from(["remove", "replace"]), node=WORKERS, agrees=st.booleans(), kill=KILLS)
    def delete_node(self, verb, node, agrees=False, kill=None):
        self.command(f"nodes {verb} {node} --yes {'--allow-data-loss' if agrees else ''}", kill, agrees=agrees)

    @rule(line=st.sampled_from(["up --yes", "recover --yes", "volumes list", "volumes reset default/orders"]), kill=KILLS)
    def operate(self, line, kill=None):
        self.command(line, kill)

    @rule(key=st.sampled_from(["--ssh-key", "--encryption-key"]), kill=KILLS)
    def rotate(self, key, kill=None):
        self.command(f"certs rotate {key} --yes", kill)

    @precondition(lambda self: self.backups)
    @rule(kill=KILLS)
    def down_and_restore(self, kill=None):
        if self.command("down --yes", kill, agrees=True).exit_code:
            self.command("down --yes", agrees=True)
        assert not self.owed, "down deleted data that it did not name"
        self.restore_cluster()

    @precondition(lambda self: self.hint)
    @rule()
    def type_hint(self):
        self.command(self.hint, agrees="--allow-data-loss" in self.hint)

    @precondition(lambda self: self.copies)
    @rule(size=st.sampled_from([0, 100, None]))
    def damage_copy(self, size):
        file, _ = self.copies.popitem()
        if size is None:
            file.unlink()
        else:
            file.write_bytes(file.read_bytes()[:size])

    @rule(claim=CLAIMS, keep_folder=st.booleans())
    def lose_files(self, claim, keep_folder=False):
        files = self.shop.read(claim)
        if files is None:
            return
        node, name = self.shop.claims()[claim]
        folder = self.shop.disk(node) / "volumes" / name
        for file in files:
            (folder / file).unlink()
            self.owed.pop(file, None)
        if not keep_folder:
            folder.rmdir()

    @rule(node=WORKERS)
    def lose_machine(self, node):
        for (holder, _), files in self.shop.folders().items():
            for file in files if holder == node else ():
                self.owed.pop(file, None)
        self.shop.world.machines.delete([node])

    @rule()
    def export(self):
        self.last_export = Export(self.shop.export(), self.list_machines(), self.list_waiting_copies())

    @rule()
    def lose_laptop(self):
        """Only the last export is left, however old it is."""
        listed = self.list_backups()
        done = self.shop.take_new_laptop(self.last_export.file)
        assert done.exit_code == 0, "the export does not open on a new machine"
        self.hint = hint_in(done.output)
        assert self.list_backups() == listed, "the export does not open every backup"
        self.unknown_machines = self.list_machines() - self.last_export.machines
        # The limit in docs/reference/state.md: without a control plane, sloth may not learn of a newer waiting copy.
        on_disks = set().union(*self.shop.folders().values())
        self.shop.run("status")  # catches up
        known = {self.shop.place / kept.copy.file for kept in list_kept_volumes(self.shop.world.state.load())}
        for copy in self.list_waiting_copies() - known:
            files = self.shop.open_by_hand(copy)
            self.stranded[copy] = files - on_disks
            self.owed = {file: claim for file, claim in self.owed.items() if file not in self.stranded[copy]}

    def list_machines(self):
        return {(machine.name, machine.id) for machine in self.shop.world.machines.survey()}

    def list_waiting_copies(self):
        return set(self.shop.place.glob("*-kept-*"))

    def list_backups(self):
        return [(row["name"], row["state"]) for row in self.shop.ask("backup list")["backups"]]

    @rule(script=st.sampled_from(NOISES))
    def make_login_noisy(self, script):
        self.shop.login_script = script

    def check(self):
        """Finish what is half done, then get everything back."""
        self.follow_hints()
        self.check_owed_files()
        self.check_usable_backups()
        assert all(copy.exists() for copy, files in self.stranded.items() if files), "the only copy of a volume was deleted"

    def follow_hints(self):
        line = "up --yes"
        for _ in range(8):
            done = self.command(line)
            if line == "up --yes" and done.exit_code == 0:
                return
            if done.exit_code and "add --allow-data-loss" in done.output:  # an interrupted removal needs its flag again
                self.command(f"{line} --allow-data-loss", agrees=True)
            line = self.hint if done.exit_code and self.hint else "up --yes"
            if "sloth up --trust-import" in done.output:
                line = "up --trust-import --yes"
            if "state/outdated-spec" in done.output:  # only the export's files are left, so there is nothing to pull
                self.shop.run("plan --out older.plan")
                line = "up older.plan"
            if "state/node-not-accepted" in done.output:
                self.give_up_unknown_machines()
                line = "up --yes"
            # An export from the middle of a replacement waits for a copy that was delivered and deleted long ago.
            if self.last_export.waiting_copies and (way := re.search(r"to go on without its data: sloth (.+)", done.output)):
                line = way[1]
        raise AssertionError("the hints lead to a dead end")

    def give_up_unknown_machines(self):
        """No node vouches for them, so the user saves their data by hand and deletes them. Until then nothing may be lost."""
        unknown = {name for name, _ in self.unknown_machines & self.list_machines()}
        if unknown and not self.list_waiting_copies():
            assert set(self.owed) <= set().union(*self.shop.folders().values()), "files were lost after the import"
        for node in unknown:
            self.lose_machine(node)

    def check_owed_files(self):
        for file, claim in self.owed.items():
            if any(file in (self.shop.read(name) or ()) for name in self.shop.claims()):
                continue
            assert file in self.displaced, f"{file} is no longer in {claim}"
            holders = [place for place, files in self.shop.folders().items() if file in files]
            assert holders, f"{file} is on no disk"
            node, folder = holders[0]
            assert folder in self.shop.run("volumes list").stdout, f"{file} is in a folder that nothing names"
            self.shop.run(f"volumes adopt {node}:{self.shop.root / folder} default/{file}")
            assert file in self.shop.read(file)

    def check_usable_backups(self):
        for row in self.shop.ask("backup list")["backups"]:
            if row["problem"] or row.get("state", "whole") != "whole":
                continue
            for claim, files in self.backups.get(row["name"], {}).items():
                assert files is not None, f"{row['name']} is called usable, but lacks {claim}"
                line, target = f"volumes restore default/{claim} --backup {row['name']} --yes", claim
                if self.shop.claims().get(claim, ("",))[0] not in self.shop.world.living():
                    target = f"{claim}-{row['name'].lower()}"
                    line += f" --into {target}"
                done = self.shop.run(line)
                assert (done.exit_code, self.shop.read(target)) == (0, files), f"{row['name']} is called usable"
