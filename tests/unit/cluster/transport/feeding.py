"""Gives bytes to a frame decoder as a socket would."""

from cluster.transport.frame import Frame, FrameDecoder


def feed(decoder: FrameDecoder, data: bytes) -> list[Frame]:
    """Put bytes in and return the frames completed."""
    frames: list[Frame] = []
    view = memoryview(data)
    while view and not decoder.error:
        buffer = decoder.get_buffer()
        count = min(len(buffer), len(view))
        buffer[:count] = view[:count]
        decoder.advance(count)
        view = view[count:]
        frames += decoder.frames()
    return frames
