"""The loop with a model, against a server that replays what real ones do."""

import json
import socket
from functools import partial

import pytest

from sloth.assistant.model.choose_llm_and_shared_data import Model
from sloth.assistant.model.tool_calling_loop import MOST_TURNS, ToolUse
from sloth.errors import SlothError
from sloth.kube import Client
from sloth.model.mask_guessable_secrets import work_for_member
from sloth.model.secret import Secret
from sloth.testing.kube import FakeKube
from tests.assistant.replay import Raw, Replay, call, call_many, converse, refuse, say, stream

NOW = {"Retry-After": "0"}


@pytest.fixture(scope="module")
def kube():
    with FakeKube() as server, Client(server.connection) as client:
        data = {"text": "many words " * 5000}
        client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "large"}, "data": data})
        yield server


@pytest.fixture
def ask(kube, tmp_path):
    return partial(converse, kube.connection, tmp_path)


def fail(ask, *answers, **settings):
    messages = []
    with Replay(*answers) as server, pytest.raises(SlothError) as caught:
        ask(server.model, "hello", messages=messages, **settings)
    assert messages == []
    return caught.value, len(server.requests)


def test_answer_is_streamed_after_the_tools_were_used(ask):
    with Replay(call("look", {"kind": "configmaps"}), say("There is one:\u2028large.")) as server:
        use, *texts, answer = ask(server.model, "which ConfigMaps?", key=Secret("sk-test-key-1"))
    assert use == ToolUse("look", '{"kind": "configmaps"}')
    assert len(texts) > 1
    assert "".join(texts) == answer.text
    assert answer.text.endswith("large.")
    assert "large" in server.results[0]
    assert server.headers[0]["Authorization"] == "Bearer sk-test-key-1"
    assert "temperature" not in server.requests[0]


@pytest.mark.parametrize("form", ["CALL", "Let me see.\n<tool_call>\nCALL\n</tool_call>", "```json\nCALL\n```"])
def test_a_call_that_the_server_left_as_text_is_no_answer(ask, form):
    error, _ = fail(ask, say(form.replace("CALL", '{"name": "look", "arguments": {"kind": "pods"}}')))
    assert error.code == "assistant/model-no-tools"


def test_scan_tells_the_model_what_was_not_checked(ask):
    with Replay(call("scan", {}), say("Mostly unknown.")) as server:
        ask(server.model, "audit it")
    assert "OSV was not queried" in server.results[0]


def test_a_patch_may_be_an_object_and_all_is_no_namespace(ask):
    patch = {"kind": "configmaps", "name": "large", "patch": {"metadata": {"labels": {"a": "b"}}}}
    with Replay(call_many([("propose_patch", patch), ("look", {"kind": "cm", "namespace": "all"})]), say("Done.")) as server:
        assert len(ask(server.model, "label it")[-1].plans) == 1
    assert "For all namespaces" in server.results[1]


def test_second_question_has_the_first_as_its_history(ask):
    with Replay(say("one"), say("two")) as server:
        ask(server.model, "first", "second")
    assert [each["content"] for each in server.requests[-1]["messages"][1:]] == ["first", "one", "second"]


def test_text_of_the_model_cannot_steer_a_terminal(ask):
    with Replay(say("a\x1b]52;c;eA==\x07\rb\nc")) as server:
        assert ask(server.model, "hello")[-1].text == "a␛]52;c;eA==␇b\nc"


@pytest.mark.parametrize(
    ("mistake", "told"),
    [
        (call("bash", {"command": "kubectl delete ns shop"}), "unknown tool"),
        (call("look", '{"kind": "pods"'), "not a JSON object"),
        (call("look", '["pods"]'), "not a JSON object"),
        (call("look", '{"kind": "\\ud800"}'), "not a JSON object"),
        (call("look", {"kind": 5}), "$.kind"),
        (call("look", {"type": "pods"}), "kind, namespace, labels"),
        (call("look", {"kind": "pods"}, finish="length"), "no call was run"),
        (call("look", '{"kind": "', finish="length"), "no call was run"),
    ],
)
def test_model_is_told_its_mistake_and_stopped_if_it_persists(ask, mistake, told):
    with Replay(mistake, say("sorry")) as server:
        assert ask(server.model, "hello")[-1].text == "sorry"
    assert told in server.results[0]
    error, requests = fail(ask, mistake)
    assert (error.code, requests) == ("assistant/model-stuck", 3)


def test_endless_loops_end(ask):
    error, requests = fail(ask, call("look", {"kind": "pods"}))
    assert (error.summary, requests) == ("the model repeats the same call of look", 4)
    error, requests = fail(ask, lambda request: call("look", {"kind": "pods", "namespace": f"n{len(request['messages'])}"}))
    assert (error.code, requests) == ("assistant/model-stuck", MOST_TURNS)


def test_only_eight_calls_of_a_turn_run(ask):
    with Replay(call_many([("look", {"kind": "pods", "namespace": f"n{n}"}) for n in range(10)]), say("done")) as server:
        pieces = ask(server.model, "hello")
    assert sum(isinstance(each, ToolUse) for each in pieces) == 8
    assert len(server.results) == 10


def test_calls_without_index_and_id_are_run_and_their_extras_go_back(ask):
    """Gemini: open-webui/computer#224, pi#6733. Thoughts: vllm#33402."""
    extra = {"google": {"thought_signature": "abc"}}
    calls = [{"function": {"name": "look", "arguments": json.dumps({"kind": kind})}} for kind in ("pods", "configmaps")]
    first = stream({"reasoning": "hmm"}, {"tool_calls": [{**calls[0], "extra_content": extra}]}, {"tool_calls": [calls[1]]})
    with Replay(first, say("done")) as server:
        assert ask(server.model, "hello")[-1].text == "done"
    sent = server.requests[-1]["messages"][2]
    assert (sent["reasoning"], sent["tool_calls"][0]["extra_content"]) == ("hmm", extra)
    assert "large" in server.results[1]


def test_thoughts_within_the_text_are_not_shown(ask):
    with Replay(say("<think>the user greets</think>\n\n<b> is a tag")) as server:
        assert ask(server.model, "hello")[-1].text == "<b> is a tag"


def test_answer_in_one_piece_is_accepted(ask):
    whole = {"choices": [{"message": {"role": "assistant", "content": "hi"}, "finish_reason": "stop"}]}
    with Replay(Raw(200, json.dumps(whole), {"Content-Type": "application/json"})) as server:
        assert ask(server.model, "hello")[-1].text == "hi"


def test_refused_max_tokens_is_replaced_for_the_whole_conversation(ask):
    """openai/openai-python#2046."""
    message = "Unsupported parameter: 'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead."
    with Replay(lambda request: refuse(400, message, param="max_tokens") if "max_tokens" in request else say("hi")) as server:
        ask(server.model, "first", "second")
    assert ["max_completion_tokens" in each for each in server.requests] == [False, True, True]


@pytest.mark.parametrize(
    "message",
    [
        "max_tokens=6400 cannot be greater than max_model_len=max_total_tokens=4096.",  # vllm, renderers/params.py
        "max_tokens is too large: 6400. This model supports at most 4096 completion tokens",  # NextChat#3195
    ],
)
def test_limit_of_the_answer_is_lowered_for_a_small_model(ask, message):
    with Replay(lambda request: refuse(400, message) if request["max_tokens"] > 4096 else say("hi")) as server:
        assert ask(server.model, "first", "second")[-1].text == "hi"
    assert len(server.requests) == 3


def test_history_from_a_caller_may_be_malformed(ask):
    with Replay(say("hi")) as server:
        server.answer = lambda body: refuse(400, "bad messages")
        with pytest.raises(SlothError):
            ask(server.model, "hello", messages=[{}, {"role": "tool", "content": None}])


def test_busy_server_is_asked_again(ask):
    with Replay(refuse(503, "Loading model", NOW), refuse(429, "Rate limit reached", NOW), say("hi")) as server:
        assert ask(server.model, "hello")[-1].text == "hi"


@pytest.mark.parametrize(
    ("answer", "code", "text", "attempts"),
    [
        (refuse(429, "Rate limit reached", NOW), "failed", "is busy", 3),
        (refuse(429, "Rate limit reached", {"Retry-After": "3600"}), "failed", "is busy", 1),
        (refuse(429, "Too many tokens, please wait before trying again.", NOW), "failed", "is busy", 3),  # Bedrock
        (refuse(429, "You exceeded your current quota", code="insufficient_quota"), "failed", "quota", 1),
        (refuse(401, "Incorrect API key provided: sk-te***y-2"), "key", "rejected the key", 1),
        (refuse(400, "library/gemma does not support tools"), "no-tools", "cannot call tools", 1),
        (refuse(400, '"auto" tool choice requires --enable-auto-tool-choice'), "no-tools", "cannot call tools", 1),
        (Raw(404, '[{"error": {"message": "no such model"}}]'), "failed", "no such model", 1),
        (Raw(400, "bad request with sk-test-key-2"), "failed", "with ***", 1),
        (Raw(307, headers={"Location": "/elsewhere"}), "failed", "HTTP 307", 1),
        (Raw(200, "<html>a portal</html>"), "failed", "not from OpenAI's chat API", 1),
        (Raw(200, 'data: {"choices": 7}\n\n', {"Content-Type": "text/event-stream"}), "failed", "not from", 1),
        (Raw(200, 'data: {"error": {"message": "boom"}}\n\n', {"Content-Type": "text/event-stream"}), "failed", "boom", 1),
        (say("half a sent", done=False), "failed", "broke off", 1),
        (say("", finish="length"), "stuck", "used up its tokens", 1),
    ],
)
def test_failure_of_the_server_has_a_clear_message(ask, answer, code, text, attempts):
    error, requests = fail(ask, answer, key=Secret("sk-test-key-2"))
    assert (error.code, requests) == (f"assistant/model-{code}", attempts)
    assert text in error.summary + error.detail
    assert "sk-te" not in str(error.as_dict())


def test_silent_server_times_out(ask):
    assert fail(ask, Raw(0), timeout=0.2)[0].code == "assistant/model-timeout"


def test_closed_port_is_named(ask):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}/v1"
        with pytest.raises(SlothError) as caught:
            ask(Model(url=url, name="test"), "hello")
    assert (caught.value.code, caught.value.where) == ("assistant/model-failed", url)


def test_cut_answer_says_so(ask):
    with Replay(say("it is", finish="length")) as server:
        assert "was cut" in ask(server.model, "hello")[-1].text


@pytest.mark.parametrize("told", [4096, 32_000])
def test_long_conversation_stays_within_the_context(ask, told):
    def answer(request):
        return say("long") if request["messages"][-1]["role"] == "tool" else call("describe", {"kind": "cm", "name": "large"})

    with Replay(answer, context=4096) as server:
        assert ask(server.model, *(f"question {n}" for n in range(5)), context=told)[-1].text == "long"
    last = server.requests[-1]["messages"]
    assert last[0]["role"] == "system"
    assert "question 4" in str(last)
    assert "question 0" not in str(last)
    assert "(cut; ask for less)" in last[-1]["content"]
    assert len(server.requests) == 10 + (told > 4096)


def test_server_that_drops_messages_silently_gets_fewer(ask):
    """Ollama: server/prompt.go."""
    large = call("describe", {"kind": "cm", "name": "large"})
    with Replay(large, large, say("one", tokens=4000), large, say("two")) as server:
        ask(server.model, "first", "second")
    assert len(json.dumps(server.requests[-1])) < 4096 * 4 < len(json.dumps(server.requests[2]))


def test_question_larger_than_the_context_is_refused_unsent(ask):
    with Replay(say("hi")) as server, pytest.raises(SlothError) as caught:
        ask(server.model, "words " * 5000, context=4096)
    assert (caught.value.code, server.requests) == ("assistant/model-context", [])


def test_member_gets_the_key_neither_from_a_refusal_nor_by_a_guess(ask):
    key = Secret("summer-sun")
    with work_for_member():
        with Replay(call("look", {"kind": "summer-sun"}), say("None.")) as server:
            ask(server.model, "show it", key=key)
        error, _ = fail(ask, Raw(400, "bad request with summer-sun"), key=key)
    assert "summer-sun" in server.results[0]
    assert error.detail == "bad request with ***"
